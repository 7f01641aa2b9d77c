"""Runs the browser's retry loop of docs/src/payments.md, which the ticket shop's page also uses."""

import json
import subprocess
import textwrap

from recipes import REPOSITORY, recipe

# Only a test that fails waits this long.
PATIENCE_SECONDS = 120
FAILURES = [503, 500, "refused", 502, "silent", 504, "cut off", 408, 429]
FINAL_STATUSES = [200, 402, 404, 409, 410]
# A browser in which no time passes, and whose requests have the outcomes in its argument.
BROWSER = """
const outcomes = JSON.parse(process.argv[1]);
const setTimeout = (resume) => resume();
const AbortSignal = { timeout: () => "times out" };
console.warn = () => {};
async function fetch(url, { body, signal }) {
  const status = outcomes.shift() ?? process.exit(1);
  if (status === "silent" && !signal) await new Promise(() => {});
  if (status === "silent" || status === "refused") throw new Error(status);
  if (status === "cut off") return { status: 200, text: () => Promise.reject(new Error(status)) };
  return { status, text: async () => body };
}
const answers = [];
while (outcomes.length) answers.push(await fetchFinalAnswer("/buy", { body: "order" }));
console.log(JSON.stringify(answers));
"""

loop = recipe("Retry until the answer is final", "js", "payments")
page = (REPOSITORY / "examples/ticket-shop/page.html").read_text()
assert textwrap.indent(loop, "  ") in page, "the ticket shop's page has a different retry loop"
outcomes = json.dumps(FAILURES + FINAL_STATUSES)
command = ["node", "--input-type=module", "--eval", loop + BROWSER, outcomes]
answers = json.loads(subprocess.check_output(command, timeout=PATIENCE_SECONDS))
assert answers == [{"status": status, "text": "order"} for status in FINAL_STATUSES], answers
print("the buyer retries until the answer is final")
