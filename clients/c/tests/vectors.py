#!/usr/bin/env python3
"""Converts the golden vectors to lines for the checker: vectors.py FOLDER CHECKER."""

import json
import pathlib
import subprocess
import sys


def line(case):
    """Returns the line for a vector, or None if it is not checked here."""
    ok = case["expect"] == "ok"
    fields = case.get("fields", {})
    what = case["direction"]
    data = case["hex"] or "-"
    if what in ("request", "reply") and ok:
        # The conformance scenarios replay all of these.
        return None
    if what == "request":
        # Of the invalid requests, this client's API can express only invalid keys.
        is_bad_key = str(case.get("code")) == "1" and "key_hex" in fields
        return f"bad-key {case['id']} {fields['key_hex'] or '-'}" if is_bad_key else None
    if what == "reply":
        requests = " ".join(case.get("requests_hex", []))
        kind = "uncorrelated" if case["layer"] == "correlation" else "bad-reply"
        return f"{kind} {case['id']} {data} {case['voter_count']} {requests}"
    if what == "hello" and len(case["hex"]) == 56:
        return f"hello {case['id']} {data} {case['voter_count']} {int(ok)}"
    if what == "proof" and ok:
        head = f"54434b434c493300{int(fields['version']):04x}"
        mode = "00" if case["mode"] == "single" else "01"
        hello = f"{head}{mode}{int(fields['slot']):02x}{fields['nonce_hex']}"
        return f"proof {case['id']} {data} {hello} {fields['slot']} {fields['fingerprint_hex']} {fields['token_hex'] or '-'}"
    return None


def main():
    folder, checker = sys.argv[1:]
    lines = []
    for path in sorted(pathlib.Path(folder).glob("*.json")):
        topic = json.loads(path.read_text())
        assert len(topic["cases"]) == topic["case_count"], path
        lines += [text for text in map(line, topic["cases"]) if text is not None]
    assert len(lines) > 150, len(lines)
    errors = json.loads(pathlib.Path(folder, "inputs/errors.json").read_text())
    # Only C has these statuses.
    errors += [{"error": name, "retryable": False} for name in ("Ok", "NotHeld", "Resources")]
    lines += [f"retryable {case['error']} {int(case['retryable'])}" for case in errors]
    result = subprocess.run([checker, str(len(lines))], input="\n".join(lines) + "\n", text=True)
    sys.exit(result.returncode)


main()
