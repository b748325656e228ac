"""Writes check results as JUnit XML for CI systems, with one test case per threshold."""

import re
from xml.etree import ElementTree
from xml.etree.ElementTree import Element

from raftfast.checks.check_run import CheckRun
from raftfast.checks.evaluation.outcomes import CheckedScenario
from raftfast.checks.result import CHANGED, CheckResult
from raftfast.checks.thresholds import BREACHED, UNCHECKED

_FORBIDDEN = re.compile("[^\t\n\r\x20-\ud7ff\ue000-\ufffd\U00010000-\U0010ffff]")


def document(report: CheckRun) -> bytes:
    """Return the JUnit XML document for a check.

    Each scenario is a test suite with one case for safety, one case for the digest if there is a
    baseline, and one case for each threshold. The suite for measured elections has only the
    threshold cases.

    A breached threshold is a failure, and a safety violation is an error. A threshold is skipped if
    it could not be checked, for example because there is no baseline. Undecided thresholds and
    changed metrics pass, with a message.
    """
    root = ElementTree.Element("testsuites", name="raftfast check")
    for part in report.parts:
        suite = ElementTree.SubElement(root, "testsuite", name=_text(part.title))
        if isinstance(part, CheckedScenario):
            _add_run(suite, part)
        for result in part.results:
            _add_result(suite, result)
    for name in report.series.missing:
        suite = ElementTree.SubElement(root, "testsuite", name=_text(name))
        kind = "skipped" if report.policy.may_miss else "error"
        _add_outcome(_case(suite, name, "measured"), kind, "in the baseline, but not measured")
    if report.is_mixed:
        suite = ElementTree.SubElement(root, "testsuite", name="origin")
        message = _text("; ".join(report.origins))
        _add_outcome(_case(suite, "origin", "one commit and processor"), "error", message)
    if gaps := report.failing_gaps:
        suite = ElementTree.SubElement(root, "testsuite", name="strict")
        _add_outcome(_case(suite, "strict", "complete"), "error", _text("; ".join(gaps)))
    for suite in root:
        _count(suite)
    _count(root)
    del root.attrib["skipped"]  # The schema of Jenkins's xUnit plugin allows it only for a suite.
    ElementTree.indent(root)
    text: bytes = ElementTree.tostring(root, encoding="utf-8", xml_declaration=True)
    return text + b"\n"


def _add_run(suite: Element, checked: CheckedScenario) -> None:
    safety = _case(suite, checked.name, "safety")
    if checked.record.violations:
        message = f"{checked.record.violations} violations of safety: {checked.broken}"
        _add_outcome(safety, "error", message)
    if checked.reference is not None:
        digest = _case(suite, checked.name, "digest equals the baseline's")
        outcome = "nothing changed" if checked.same else "it differs; see the other cases"
        ElementTree.SubElement(digest, "system-out").text = outcome


def _add_result(suite: Element, result: CheckResult) -> None:
    name = f"{result.label} {result.threshold.text}" if result.threshold else result.label
    case = _case(suite, result.title, name)
    message = _text(str(result))
    if result.status == BREACHED:
        _add_outcome(case, "failure", message).set("type", "threshold")
    elif result.status == UNCHECKED:
        _add_outcome(case, "skipped", message)
    else:
        prefix = f"{CHANGED}: " if result.status == CHANGED else ""
        ElementTree.SubElement(case, "system-out").text = prefix + message


def _add_outcome(case: Element, kind: str, message: str) -> Element:
    """Add the message as an attribute, which Jenkins shows, and as text, which GitLab shows."""
    outcome = ElementTree.SubElement(case, kind, message=message)
    outcome.text = message
    return outcome


def _case(suite: Element, scenario: str, name: str) -> Element:
    classname = f"raftfast.{_text(scenario)}"
    return ElementTree.SubElement(
        suite, "testcase", name=_text(name), classname=classname, time="0"
    )


def _count(element: Element) -> None:
    """Set the attributes that count an element's tests, failures, errors and skipped tests."""
    cases = list(element.iter("testcase"))
    element.set("tests", str(len(cases)))
    for name, child in (("failures", "failure"), ("errors", "error"), ("skipped", "skipped")):
        element.set(name, str(sum(case.find(child) is not None for case in cases)))


def _text(text: str) -> str:
    """Return the text with every character that XML forbids replaced by U+FFFD."""
    return _FORBIDDEN.sub("\ufffd", text)
