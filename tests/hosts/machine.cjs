// An emulated Debian machine. It takes commands through a serial port, and can only reach a machine that it is cabled to.
"use strict";

const assert = require("node:assert/strict");
const { spawn } = require("node:child_process");
const { mkdtempSync, readFileSync, readdirSync, rmSync, symlinkSync, writeFileSync } = require("node:fs");
const { tmpdir } = require("node:os");
const { join } = require("node:path");
const { createInterface } = require("node:readline");
const { run } = require("../../docs/deployment-form/test/handbook.cjs");

/** For a boot or a script. Only a test that fails waits so long. */
const PATIENCE_MILLISECONDS = 1_800_000;
const UNIT = "[Service]\nUser=root\nWorkingDirectory=~\nExecStart=/bin/bash /steps.sh\n";
/** The driver for NVMe is built in, so the kernel needs no initial RAM disk. */
const KERNEL_OPTIONS =
  "root=/dev/nvme0n1 rootwait rw console=ttyS0 quiet apparmor=0 mitigations=off no_timer_check " +
  "systemd.default_timeout_start_sec=600 systemd.mask=getty.target systemd.mask=timers.target";
/** The addresses at the two ends of a cable. */
const [SERVER_ADDRESS, CLIENT_ADDRESS] = ["192.0.2.1", "192.0.2.2"];

/** @type {(tools: string, files: string[], work: string) => void} */
const makeDisk = (tools, files, work) => {
  const root = join(work, "root");
  run("cp", ["--archive", join(tools, "root"), root]);
  run("install", ["-Dt", join(root, "usr/libexec/docker/cli-plugins"), join(tools, "compose/bin/docker-compose")]);
  run("cp", [...files, join(root, "root")]);
  run("cp", [join(__dirname, "steps.sh"), join(__dirname, "network.pl"), root]);
  writeFileSync(join(root, "etc/hostname"), "locks\n");
  writeFileSync(join(root, "etc/hosts"), "127.0.0.1 localhost locks locks.example\n");
  writeFileSync(join(root, "etc/resolv.conf"), "");
  writeFileSync(join(root, "etc/systemd/system/steps.service"), UNIT);
  const atBoot = join(root, "etc/systemd/system/multi-user.target.wants");
  symlinkSync("../steps.service", join(atBoot, "steps.service"));
  // Docker's socket starts them when they are needed.
  for (const name of ["containerd.service", "docker.service"]) rmSync(join(atBoot, name));
  run("mkfs.ext4", ["-q", "-d", root, join(work, "disk"), "4G"]);
};

class Machine {
  #work = mkdtempSync(join(tmpdir(), "machine-"));
  #kernel;
  #emulator;
  #lines;

  /**
   * @param {string} tools What `.ci/install/hosts.sh` has made.
   * @param {string[]} files They are copied to the directory in which scripts run.
   */
  constructor(tools, files) {
    const boot = join(tools, "root/boot");
    const kernel = readdirSync(boot).find((name) => name.startsWith("vmlinuz"));
    this.#kernel = join(boot, kernel);
    process.on("exit", () => {
      this.#emulator?.kill("SIGKILL");
      rmSync(this.#work, { recursive: true });
    });
    makeDisk(tools, files, this.#work);
  }

  /**
   * Boots two machines with a cable between them. The client knows the server as `locks.example`.
   * @type {(server: Machine, client: Machine) => Promise<void>}
   */
  static async bootCabled(server, client) {
    const bootEnd = async (own, other, address) => {
      const [local, remote] = [own, other].map((machine) => join(machine.#work, "cable"));
      const cable = `dgram,id=cable,local.type=unix,local.path=${local},remote.type=unix,remote.path=${remote}`;
      await own.boot(["-netdev", cable, "-device", `virtio-net-pci,netdev=cable,romfile=,mac=02:00:00:00:00:0${address.at(-1)}`]);

      const hosts = `printf '127.0.0.1 localhost locks\\n${SERVER_ADDRESS} locks.example\\n' >/etc/hosts`;
      assert.deepEqual(await own.attempt(`modprobe -a virtio_pci virtio_net\nperl /network.pl ${address}\n${hosts}`), [0, ""]);
    };
    await Promise.all([bootEnd(server, client, SERVER_ADDRESS), bootEnd(client, server, CLIENT_ADDRESS)]);
  }

  /** @type {(devices?: string[]) => Promise<void>} */
  async boot(devices = []) {
    // With `-icount`, its clock stands still while it waits for a processor. So a busy host causes no timeouts in it.
    const hardware =
      "-accel tcg -icount shift=1 -cpu qemu64,+rdrand -m 2048 -nodefaults -nic none -display none " +
      "-serial file:console -serial stdio " +
      "-drive file=disk,format=raw,if=none,id=disk,cache=unsafe -device nvme,drive=disk,serial=disk";
    const options = [...hardware.split(" "), ...devices, "-kernel", this.#kernel, "-append", KERNEL_OPTIONS];
    this.#emulator = spawn("qemu-system-x86_64", options, { cwd: this.#work, stdio: ["pipe", "pipe", "inherit"] });
    this.#lines = createInterface(this.#emulator.stdout)[Symbol.asyncIterator]();
    assert.equal(await this.#line("the boot"), "ready");
  }

  /** Whatever the machine has not written to its disk is lost. @returns {Promise<void>} */
  async cutPower() {
    if (this.#emulator?.kill("SIGKILL")) await new Promise((ended) => this.#emulator.once("exit", ended));
  }

  /** Runs a script as root, up to the first command that fails. @type {(script: string) => Promise<[number, string]>} */
  async attempt(script) {
    this.#emulator.stdin.write(`${Buffer.from(script).toString("base64")}\n`);
    const [code, output] = (await this.#line(script)).split(" ");
    return [Number(code), Buffer.from(output, "base64").toString()];
  }

  /** @type {(step: string) => Promise<string>} */
  async #line(step) {
    const timer = setTimeout(() => this.cutPower(), PATIENCE_MILLISECONDS);
    const { done, value } = await this.#lines.next();
    clearTimeout(timer);
    if (done) assert.fail(`the machine has ended or hung during ${step}\n${readFileSync(join(this.#work, "console"))}`);
    return value;
  }
}

module.exports = { Machine };
