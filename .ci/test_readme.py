"""Run the README's examples in an empty folder, with the raftfast that is on the PATH."""

import re
import subprocess
import tempfile
from pathlib import Path

text = (Path(__file__).parents[1] / "README.md").read_text(encoding="utf-8").replace("\\\n", "")
blocks = "".join(re.findall(r"^```(?:sh|console)\n(.*?)^```", text, re.M | re.S))
examples = re.findall(r"^(?:\$ )?(raftfast .*)$", blocks, re.M)
examples += re.findall(r"`(raftfast [^`\n]*--[^`\n]*)`", text)

with tempfile.TemporaryDirectory() as folder:
    for name, body in re.findall(r"Save this as `(\S+)`:\n\n```toml\n(.*?)```", text, re.S):
        Path(folder, name).write_text(body, encoding="utf-8")
    for example in examples:
        print("$", example, flush=True)
        status = subprocess.call(example, shell=True, cwd=folder, stdout=subprocess.DEVNULL)
        shows_regression = "--allow-changed" in example
        assert status == (3 if shows_regression else 0)
    for code in re.findall(r"^```python\n(.*?)^```", text, re.M | re.S):
        subprocess.run(["python", "-c", code], check=True, cwd=folder, stdout=subprocess.DEVNULL)
    for plot in re.findall(r"--plot (\S+)", text):
        assert "<svg" in Path(folder, plot).read_text(encoding="utf-8"), plot
