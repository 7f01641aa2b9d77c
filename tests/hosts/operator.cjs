// A reader of the handbook on an emulated machine: a user without privileges who may use `sudo`, and pastes into a login shell.
"use strict";

const assert = require("node:assert/strict");

class Operator {
  #machine;

  /** @param {import("./machine.cjs").Machine} machine */
  constructor(machine) {
    this.#machine = machine;
  }

  /** Creates the user, who has the Debian package in the home directory and agrees to apt's questions. @returns {Promise<void>} */
  async create() {
    const script = `useradd --create-home --shell /bin/bash reader
      chmod 755 ~reader
      echo 'reader ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/reader
      echo 'APT::Get::Assume-Yes "true";' >/etc/apt/apt.conf.d/reader
      cp ticketing-server_*.deb ~reader`;
    assert.deepEqual(await this.#machine.attempt(script), [0, ""]);
  }

  /** Returns the last command's exit code, and the output. @type {(text: string) => Promise<[number, string]>} */
  attempt(text) {
    return this.#machine.attempt(`cat >/run/pasted <<'PASTED'\n${text}\nPASTED\nrunuser --login reader -c '. /run/pasted'`);
  }

  /** Pastes a text that must succeed, and returns its output. @type {(text: string) => Promise<string>} */
  async paste(text) {
    const [code, output] = await this.attempt(text);
    assert.equal(code, 0, `${text}\n${output}`);
    return output;
  }

  /** Stands in for `scp -rp` between two home directories. @type {(path: string, receiver: Operator) => Promise<void>} */
  async send(path, receiver) {
    const archive = await this.paste(`set -o pipefail; tar -cz ${path} | base64`);
    await receiver.paste(`base64 --decode <<'END' | tar -xzp\n${archive}END`);
  }
}

module.exports = { Operator };
