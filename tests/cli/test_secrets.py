"""No output and no written file shows a password or a token."""

import os
import shlex
from pathlib import Path

import pytest

import raftfast
from raftfast._secrets import public_value, without_secrets
from raftfast.cli import raftfast as cli
from tests.released.record import FILES
from tests.support.command import raftfast as run
from tests.tuning.clusters.test_prometheus import complete_response, free_port, reply, server

pytestmark = pytest.mark.usefixtures("in_tmp_path", "rough_rates", "short_runs")

SECRETS = ("purple", "horse", "t0ken")
LOGIN = "the admin:purple horse@"
QUERY = "?access_token=t0ken"
FILES_OF_REPORT = "--report page.html --plot plot.svg"


def assert_no_secret(done):
    written = [path.read_bytes() for path in Path().rglob("*") if path.is_file()]
    everything = b"\n".join([done.stdout.encode(), done.stderr.encode(), *written])
    assert [secret for secret in SECRETS if secret.encode() in everything] == [], done


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("http://a:b@host/x", "http://host/x"),
        ("http://t0ken@host", "http://host"),
        ("x://a:b@c@d/e@f", "x://d/e@f"),
        ("x://d?e@f", None),
        ("use 'http://a:b c@host:1' now", "use 'http://host:1' now"),
        ("https://bearer:a/b+c#d?e@host", "https://host"),
        ("http://me@example.org:p@ss word@host/a@b", "http://host/a@b"),
        ("http://a:123 b@host", "http://host"),
        ("u=ws://a:b@one,ws://c:d@two", "u=ws://one,ws://two"),
        ("/work/http:/a:b@host: no such file", "/work/http:/host: no such file"),
        ("http://h/?job=a&api_key=b#id_token=c", "http://h/?job=a&api_key=***#id_token=***"),
        ("http://h?token=a:b: no such file", "http://h?token=***: no such file"),
        ("http://h:9090: requires a login; use //USER:PASSWORD@HOST", None),
        ("http://h:9090/a@b and http://[::1]:1 with mine.py:Mine@1f", None),
        ("http://one,http://two?job=etcd", None),
        ("http://h?keyspace=a&author=b", None),
        ("http://h?bearer=a&accessToken=b", "http://h?bearer=***&accessToken=***"),
        ("C:/Users/a@b/key=1", None),
    ],
)
def test_only_the_secrets_are_removed(text, expected):
    assert without_secrets(text) == (expected or text)


@pytest.mark.parametrize("login", ["my user:horse", "a:p@ss/horse", "a:2024#horse", "a:1/horse"])
def test_the_login_of_an_argument_may_contain_any_character(login):
    assert public_value(f"u=http://{login}@one,ws://{login}@two") == "u=http://one,ws://two"
    for address in f"http://{login}@127.0.0.1:1", f"admin{login}@127.0.0.1:1":
        assert_no_secret(run("tune", address, cwd="."))


@pytest.mark.slow
@pytest.mark.parametrize("form", ["table", "md", "json", "csv"])
@pytest.mark.parametrize("page", [f"/graph{QUERY}", "/graph?t=t0ken#t0ken"])
def test_tune_hides_the_login_of_prometheus(form, page):
    with server(complete_response()) as host:
        url = f"http://{LOGIN}{host}{page}"
        saving = f"--save c.toml {FILES_OF_REPORT} --format {form}".split()
        done = run("tune", "--prometheus", url, *saving, cwd=".")
    assert done.returncode == 0 and host in Path("c.toml").read_text()
    assert_no_secret(done)


@pytest.mark.parametrize("status", [200, 302, 401, 500])
def test_the_errors_of_prometheus_hide_its_login(status):
    def respond(request):
        if status == 302:  # Such a server leaves the client to log in elsewhere.
            request.send_response(status)
            request.send_header("Location", f"http://{LOGIN}127.0.0.1:1/{QUERY}")
            request.send_header("Content-Length", "0")
            request.end_headers()
        else:
            reply(status, '{"status": "success", "data": {"result": []}}')(request)

    with server(respond) as host:
        done = run("tune", "--prometheus", f"http://{LOGIN}{host}{QUERY}", cwd=".")
    assert done.returncode == 2
    assert_no_secret(done)


@pytest.mark.slow
@pytest.mark.parametrize("scheme", ["tcp://", "ws://", ""])
def test_sweep_hides_the_login_of_a_scheduler(monkeypatch, scheme):
    pytest.importorskip("distributed")
    monkeypatch.setattr("raftfast.sweeps.executors._SCHEDULER_S", 0.2)
    address = f"{scheme}{LOGIN}127.0.0.1:{free_port()}"
    words = ["paper", "-L", "nodes=3,5", "--executor", "dask", "--scheduler", address]
    done = run("sweep", *words, cwd=".")
    assert done.returncode == 2 and "127.0.0.1" in done.stderr
    assert_no_secret(done)


@pytest.mark.slow
@pytest.mark.posix("measure")
@pytest.mark.parametrize("options", ["--format md", "--format json", "--format csv", "--check"])
@pytest.mark.parametrize("faults", ["-o times.csv", "--suite -o times"])
def test_measure_hides_the_values_of_its_variables(faults, options):
    unused = 'environment = { URL = "{url}", TOKEN = "{api_token}" }\n'
    Path("s.toml").write_text(FILES["stand-in.toml"] + unused)
    urls = ",".join(f"http://{LOGIN}{host}{QUERY}" for host in ("one", "two"))
    words = ["-L", f"url={urls}", "-p", "api_token=t0ken", "-n", "2", "--logs", "logs"]
    words += f"{faults} {options} {FILES_OF_REPORT}".split()
    done = run("measure", "s.toml", *words, cwd=".")
    assert "url=http://two" in Path("page.html").read_text(), done
    assert_no_secret(done)


def every_value():
    """Yield a command line with URL in each argument and option that takes a file."""
    for name in cli.list_commands(None):
        yield f"{name} URL"
        for option in cli.get_command(None, name).params:
            if option.opts[0].startswith("-") and "FILE" in (option.metavar or ""):
                yield f"{name} {option.opts[0]} URL"
    yield "run --strategy URL/mine.py:Mine"
    yield from ("URL", "run -p latency=URL", "run -p URL=1", "merge a.db URL", "run --nope=URL")


@pytest.mark.sampled
@pytest.mark.parametrize("line", list(every_value()))
def test_an_address_in_the_wrong_place_is_not_shown(line):
    url = f"http://{LOGIN}127.0.0.1:1/{'long-' * 10}path{QUERY}"
    done = run(*(word.replace("URL", url) for word in shlex.split(line)), cwd=".")
    assert_no_secret(done)
    assert not os.listdir()


@pytest.mark.slow
@pytest.mark.follows("to query a server, use --prometheus")
def test_tune_names_the_option_for_an_address_that_is_given_as_a_file():
    with server(complete_response()) as host:
        refused = run("tune", f"http://{LOGIN}{host}", cwd=".")
        assert refused.returncode == 2 and "use --prometheus URL" in refused.stderr
        assert run("tune", "--prometheus", f"http://{LOGIN}{host}", cwd=".").returncode == 0
    assert_no_secret(refused)


def test_an_exception_hides_the_login_too():
    with pytest.raises(raftfast.InputError) as caught:
        raftfast.tune(f"http://{LOGIN}127.0.0.1:1")
    assert "horse" not in str(caught.value)


@pytest.mark.parametrize("url", ["https://example.org/a/raft@v2", "git+ssh://git.example/b@main"])
def test_a_revision_in_a_path_is_no_login(url):
    assert public_value(f"src={url}") == f"src={url}"
