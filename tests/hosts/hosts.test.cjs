// Follows the handbook and its form with the real packages, systemd and Docker. Each scenario has its own machines, on which
// each of its tests goes on where the last one has ended.
"use strict";

const assert = require("node:assert/strict");
const { readFileSync, readdirSync } = require("node:fs");
const { join } = require("node:path");
const { Duplex } = require("node:stream");
const { test } = require("node:test");
const { setTimeout: sleep } = require("node:timers/promises");
const tls = require("node:tls");
const { DOCS, deployment, results } = require("../../docs/deployment-form/test/handbook.cjs");
const { Machine } = require("./machine.cjs");
const { Operator } = require("./operator.cjs");

const TRY_COUNT_MAX = 60;
const PAUSE_MILLISECONDS = 2000;
const LEASE_SECONDS = 250;
const SETTINGS = "/etc/ticketing/server.env";
/** The chart's default limit. */
const MEMORY_LIMIT_BYTES = 256 * 1024 * 1024;
/**
 * The kind, size and key exchanges of each flood. The server signs a hello with X25519 alone, which is slow in the emulator. If
 * the hello also offers P-384, the server asks for a second one.
 */
const FLOODS = [
  ["at-once", 4000, "X25519"],
  ["after-reply", 600, "X25519"],
  ["after-reply", 2000, "X25519:P-384"],
];

const { HOST_TOOLS, PACKAGES, SCENARIO = "" } = process.env;
const names = readdirSync(PACKAGES).filter((name) => /(-oci\.tar|_amd64\.deb)$/.test(name));
assert.equal(names.length, 2, `${PACKAGES} must have one image and one Debian package for amd64; run \`cargo xtask dist\``);
const [, version] = /ticketing-server-(\S+)-oci/.exec(names.join(" "));
const files = names.map((name) => join(PACKAGES, name));
/** The machine on which the scripts run. @type {Machine} */
let machine;

let chosenCount = 0;

/** A test that is skipped unless its name contains `SCENARIO`. @type {(name: string, body: (t: object) => Promise<void>) => void} */
const scenario = (name, body) => {
  const isChosen = name.includes(SCENARIO);
  if (isChosen) chosenCount += 1;
  test(name, { skip: !isChosen }, body);
};

/** Boots a machine that has nothing installed, and switches it off after the test. @type {(t: object) => Promise<void>} */
const takeNewMachine = async (t) => {
  const created = new Machine(HOST_TOOLS, [...files, join(__dirname, "flood.sh"), join(__dirname, "flood.pl")]);
  t.after(() => created.cutPower());
  machine = created;
  await machine.boot();
};

/** Runs a script that must succeed within so many tries. @type {(script: string, tries?: number) => Promise<string>} */
const sh = async (script, tries = 1) => {
  const [code, output] = await machine.attempt(script);
  if (code === 0) return output;
  assert.ok(tries > 1, `${script}\nhas ended with ${code}:\n${output}`);
  await sleep(PAUSE_MILLISECONDS);
  return sh(script, tries - 1);
};

/** @type {(script: string) => Promise<string>} */
const eventually = (script) => sh(script, TRY_COUNT_MAX);

/** The first code of a page that has these words. @type {(page: string, words: string) => string} */
const code = (page, words) => {
  const found = readFileSync(join(DOCS, "src", page), "utf8").matchAll(/^```\w+\n([^]*?)^```|`([^`]+)`/gm);
  const text = Array.from(found, ([, block, span]) => block ?? span).find((each) => each.includes(words));
  assert.ok(text, `${page} has no code with "${words}"`);
  return text.replaceAll(/^\$ /gm, "").replaceAll("VERSION", version);
};

/** The blocks of commands under a heading, in order. @type {(page: string, heading: string) => string[]} */
const blocks = (page, heading) => {
  const sections = readFileSync(join(DOCS, "src", page), "utf8").split(/^## /m);
  const section = sections.find((text) => text.startsWith(`${heading}\n`));
  assert.ok(section, `${page} has no section "${heading}"`);
  return Array.from(section.matchAll(/^```sh\n([^]*?)^```/gm), ([, block]) => block);
};

/** The form's texts for durable servers with TLS. `text` has all that a reader may paste again. @type {(place: string, typed: string[]) => object} */
const visit = (place, typed) => {
  const plan = { ...results(place, typed.length, typed, true).plan, version, isDurable: true };
  const texts = deployment.places[place](plan);
  return { ...texts, plan, text: texts.parts[0].text + (texts.start ?? "") };
};

/** The form's steps for a new machine. @type {(form: object, flags?: string) => string} */
const firstSteps = ({ parts, init, start }, flags = "") => parts[0].text + (init ? `${init.trim()} ${flags}\n${start}` : "");

/** Forgets an earlier set-up in the home directory, and creates certificates. @type {(form: object) => Promise<string>} */
const prepare = (form) => sh(`rm -rf ticketing-certificates ticketing-server ticketing-token\n${form.certificates.text}`);

/** Returns the clients' URL. @type {(form: object) => Promise<string>} */
const connect = async ({ plan, status }) => {
  await eventually(status);
  return (await eventually(`${deployment.clientText(plan)}echo "$TICKETING_URL"`)).trim().split("\n").at(-1);
};

/** Runs the form's texts, and returns the clients' URL. @type {(form: object) => Promise<string>} */
const deploy = async (form) => {
  await prepare(form);
  await sh(firstSteps(form));
  return connect(form);
};

/** Runs a script that must fail with these words. @type {(script: string, words: RegExp) => Promise<void>} */
const refused = async (script, words) => {
  const [exitCode, output] = await machine.attempt(script);
  assert.notEqual(exitCode, 0, output);
  assert.match(output, words);
};

const NO_RECORD = /no record of an earlier run.*mount/;

/** Takes a lock and leaves it held. Returns its fencing token. @type {(url: string, key: string) => Promise<string>} */
const hold = async (url, key) => {
  const job = "sh -c 'echo $TICKETING_FENCING_TOKEN; kill -KILL $PPID'";
  return (await sh(`ticketing lock --url '${url}' --lease ${LEASE_SECONDS}s ${key} -- ${job} | grep .`)).match(/\d{19}/)[0];
};

/** The same text only restarts the server, and another visit's changes nothing. @type {(form: object, url: string) => Promise<void>} */
const pasteAgain = async (form, url) => {
  const token = await hold(url, "pasted");
  await sh(form.text);
  const { place, nodes } = form.plan;
  await refused(
    visit(
      place,
      nodes.map(({ host, port }) => `${host}:${port}`),
    ).text,
    /Nothing was changed/,
  );
  await eventually(`${form.locks} </dev/null | grep ${token}\nticketing ping --url '${url}'`);
};

/**
 * Hides the state directory for two starts, and then lets the supervisor find it again.
 * @type {(server: { text: string, locks: string }, url: string, steps: { stop: string, directory: string }) => Promise<void>}
 */
const missMount = async ({ text, locks }, url, { stop, directory }) => {
  const token = await hold(url, "unmounted");
  await sh(`${stop}\nmv ${directory} disk\nmkdir ${directory}\nchown --reference disk ${directory}`);
  for (const _ of [1, 2]) await refused(text, NO_RECORD);
  await refused(`ticketing lock --url '${url}' --wait 0s unmounted -- true`, /ticketing:/);
  await sh(`[ -z "$(ls -A ${directory})" ]\nmv --no-target-directory disk ${directory}`);
  await eventually(`${locks} </dev/null | grep ${token}`);
};

/** Where Docker keeps a volume. @type {(name: string) => string} */
const volume = (name) => `/var/lib/docker/volumes/${name}/_data`;

/** The first start fails because another server has its port, and is repeated. @type {(form: object) => Promise<void>} */
const pasteOntoBusyPort = async (form) => {
  await prepare(form);
  await sh(`systemd-run --unit busy --service-type notify ticketing-server --listen 127.0.0.1:${form.plan.nodes[0].port}`);
  await refused(firstSteps(form), /address (already )?in use/i);
  await sh(`systemctl stop busy\n${form.start}`);
  await hold(await connect(form), "after-busy-port");
};

/** Waits for a line of the service. @type {(priority: string, words: string) => Promise<string>} */
const logged = (priority, words) =>
  eventually(`journalctl -u ticketing-server -p ${priority}..${priority} -o cat | grep -Fe '${words}'`);

/** Puts a new certificate where Certbot would, and runs the hook. @type {(site: string) => Promise<string>} */
const renew = (site) =>
  sh(`ticketing-server certificates --hosts ${site} --out renewed-${site}
    install -D renewed-${site}/slot-0/cert.pem /etc/letsencrypt/live/${site}/fullchain.pem
    install -m 600 renewed-${site}/slot-0/key.pem /etc/letsencrypt/live/${site}/privkey.pem
    ${code("tls.md", "RENEWED_LINEAGE=").replace("locks.example", site)}`);

/** The first record that a TLS client sends. @type {(ecdhCurve: string) => Promise<Buffer>} */
const tlsHello = (ecdhCurve) => new Promise((write) => tls.connect({ ecdhCurve, socket: new Duplex({ read() {}, write }) }));

scenario("systemd.md leads to a lock from another machine, and growing.md on to a cluster", async (t) => {
  const steps = blocks("systemd.md", "Set up the server");
  const [install, token, certificate, settings, init, start, collect, fetch, lock, ...untested] = steps;
  assert.deepEqual(untested, []);
  const machines = [new Machine(HOST_TOOLS, files), new Machine(HOST_TOOLS, files)];
  t.after(() => Promise.all(machines.map((each) => each.cutPower())));
  await Machine.bootCabled(...machines);
  [machine] = machines;
  const [server, client] = machines.map((each) => new Operator(each));
  await Promise.all([server.create(), client.create()]);

  /** The client's clock keeps running while a busy host holds up the server, so a try can time out. */
  const onClient = async (text, tries = TRY_COUNT_MAX) => {
    const [exitCode, output] = await client.attempt(text);
    if (exitCode === 0) return output;
    assert.ok(tries > 1, `${text}\n${output}`);
    await sleep(PAUSE_MILLISECONDS);
    return onClient(text, tries - 1);
  };

  await t.test("the steps lead to a lock, and show no secret to other users or the terminal", async () => {
    let shown = "";
    for (const step of [install, token, certificate, settings, init, start, collect]) shown += await server.paste(step);
    await client.paste(install);
    await server.send(/^scp -rp locks\.example:(\S+) ~\n$/.exec(fetch)[1], client);
    assert.equal(await onClient(lock), "mine\n");

    assert.match(shown, /^ready true\nhealthy true$/m);
    assert.ok(!shown.includes((await sh("cat /etc/ticketing/token")).trim()));
    await logged("info", "auth=on tls=on");
    const secrets = "grep -rlsE '^[0-9a-f]{64}$|PRIVATE KEY' /etc/ticketing ~reader || true";
    const readableBy = async (each, user) => (await each.attempt(`runuser -u ${user} -- sh -c "${secrets}" | sort`))[1];
    for (const each of machines) assert.equal(await readableBy(each, "nobody"), "");
    assert.equal(await readableBy(machines[0], "ticketing"), "/etc/ticketing/key.pem\n/etc/ticketing/token\n");
    assert.match(await readableBy(machines[1], "root"), /^\S+\/ticketing-access\/token\n$/);
  });

  await t.test("a renewal replaces the certificate that clients see, and keeps its key private", async () => {
    const shownSerial = () => sh("openssl s_client -connect 127.0.0.1:5225 </dev/null 2>/dev/null | openssl x509 -noout -serial");
    const before = await shownSerial();
    await server.paste(blocks("systemd.md", "Renew the certificate")[0]);

    const renewed = await sh("openssl x509 -in /etc/ticketing/cert.pem -noout -serial");
    assert.notEqual(renewed, before);
    for (let tries = TRY_COUNT_MAX; tries > 0 && (await shownSerial()) !== renewed; tries--) await sleep(PAUSE_MILLISECONDS);
    assert.equal(await shownSerial(), renewed);
    assert.equal(await sh("stat -c '%a %G' /etc/ticketing/key.pem"), "640 ticketing\n");
    assert.equal(await onClient(lock), "mine\n");
  });

  await t.test("repeating a step changes no token, certificate or setting, and a crash loses no lock", async () => {
    await sh(`echo TICKETING_LOG_GRANTS=seat >>${SETTINGS}\ncp --archive /etc/ticketing good`);
    for (const step of [token, certificate, init]) assert.notEqual((await server.attempt(step))[0], 0, step);
    for (const step of [settings, start, collect]) await server.paste(step);

    // The certificate also stays if the CA has been taken away for safe keeping.
    await sh("mv /etc/ticketing/tls kept");
    assert.notEqual((await server.attempt(certificate))[0], 0);
    await sh("rm -r /etc/ticketing/tls\nmv kept /etc/ticketing/tls\ndiff --recursive good /etc/ticketing");

    const held = await hold("ticketings://locks.example?token_file=good/token&ca=good/tls/ca.pem", "crashed");
    await sh("systemctl kill --signal KILL ticketing-server");
    await eventually(`ticketing-server locks | grep ${held}`);
    await sh(`ticketing-server release crashed --token ${held}`);
  });

  await t.test("growing: the check finds mistakes while the old server grants, and the service becomes a node", async () => {
    const [stage, check, drain, disable, , swap, enable, wait] = blocks("growing.md", "With systemd");
    const slots = [5225, 5226, 5227].map((port) => `locks.example:${port}`).join(",");
    await server.paste(`ticketing-server cluster new --tls --window 2h --slots ${slots} &&
      cp -R ticketing-cluster/slot-0 ticketing-node`);

    for (const [mistake, words] of [
      ["sudo sed -i s,/etc/ticketing/,, /etc/ticketing.new/server.env", /TICKETING_TOKEN_FILE: the token file cannot be read/],
      // The old server has a file of that name.
      ["sudo rm /etc/ticketing.new/key.pem", /TICKETING_TLS_KEY: /],
      ["sudo chmod 600 /etc/ticketing.new/peer-token", /Permission denied/],
    ]) {
      await server.paste(stage + mistake);
      const [exitCode, output] = await server.attempt(check);
      assert.notEqual(exitCode, 0, output);
      assert.match(output, words);
    }
    assert.match(await server.paste(stage + check), new RegExp(code("growing.md", "A server would start")));
    await sh("diff --recursive good /etc/ticketing");
    await onClient(lock);

    for (const step of [drain, disable, swap, enable]) await server.paste(step);
    for (const slot of [1, 2]) {
      await sh(`systemd-run --working-directory ~reader/ticketing-cluster/slot-${slot} \\
        ticketing-server --env-file node.env --state-dir state`);
    }
    assert.match(await eventually(wait), /^mode cluster$/m);
    await server.send("ticketing-cluster/url ticketing-cluster/ca.pem", client);
    await onClient('TICKETING_URL="$(cat ticketing-cluster/url)" ticketing lock seat-5 -- true');
  });
});

scenario("after the runbook for a lost machine, a rival has to wait for the old lease", async (t) => {
  const form = results("systemd", 1, ["locks.example"]);
  const { plan, status } = form;
  const url = `ticketing://${plan.secrets.token}@locks.example`;
  const install = code("install.md", "apt install");
  await takeNewMachine(t);
  await sh(`${install}\n${firstSteps(form)}`);
  const token = await hold(url, "seat");
  await machine.cutPower();

  // In the worst case, the operator has kept the script with the old token, and has not kept the clients away.
  await takeNewMachine(t);
  const job = "sh -c 'echo $TICKETING_FENCING_TOKEN $(cat /proc/uptime) >granted'";
  await sh(`until ticketing lock --url '${url}' --wait 5s seat -- ${job}; do sleep 1; done >/dev/null 2>&1 &`);
  await refused(`${install}\n${form.parts[0].text}${form.start}`, NO_RECORD);
  // The service keeps retrying meanwhile.
  await sh(firstSteps(form, "--wait"));
  for (const command of ["sudo ticketing-server status", status]) {
    await refused(command, new RegExp(code("runbooks.md", "waiting_for the predecessor")));
  }

  // The machine was booted after the old lock had been granted.
  await sh(`${status} --wait-ready 300`);
  const [rivalToken, uptime] = (await eventually("grep . granted")).split(" ");
  t.diagnostic(`the rival got the key ${uptime} s after the boot`);
  assert.ok(Number(uptime) > LEASE_SECONDS && BigInt(rivalToken) > BigInt(token));
});

scenario("a real host", async (t) => {
  await takeNewMachine(t);
  const [reload, showLog] = code("settings.md", "sudo systemctl reload").split("\n");
  const service = visit("systemd", ["locks.example:5300"]);
  let url;

  await t.test("the package starts no server, not after an upgrade or a reboot either", async () => {
    const expectNoServer = async () => {
      assert.equal(await sh("systemctl show --property ActiveState --value ticketing-server"), "inactive\n");
      await refused("systemctl is-enabled ticketing-server", /^disabled/);
      await refused("ticketing lock job --wait 1s -- true", /ticketing:/);
    };
    await sh(code("install.md", "apt install"));
    await expectNoServer();

    await sh("dpkg --install ticketing-server_*.deb\nsync");
    await machine.cutPower().then(() => machine.boot());
    await expectNoServer();
  });

  await t.test("the form's steps start a secured service", async () => {
    url = await deploy(service);
    const owners = await sh("cd /etc/ticketing; stat --format '%G %a' key.pem server.env token");
    assert.equal(owners, "ticketing 640\n".repeat(3));
    await sh(`cp --archive /etc/ticketing good\n${reload}`);
    await eventually(`${showLog} | grep 'in use by a running server'`);
  });

  await t.test("systemd: pasting again is harmless, and a missed mount or a wrong path is refused", async () => {
    await pasteAgain(service, url);
    await sh("diff --recursive good /etc/ticketing");
    await missMount(service, url, { stop: "systemctl stop ticketing-server", directory: "/var/lib/ticketing" });

    await refused(`echo TICKETING_STATE_DIR=/var/lib/ticketing/typo >>${SETTINGS}\n${service.text}`, NO_RECORD);
    await sh("cp --archive good/. /etc/ticketing\nsystemctl restart ticketing-server");
  });

  await t.test("under a memory limit, the server keeps answering a client during floods without a token", async (step) => {
    for (const [kind, count, groups] of FLOODS) {
      const hello = (await tlsHello(groups)).toString("base64");
      const output = await sh(`echo ${hello} | base64 --decode | bash flood.sh ${kind} ${MEMORY_LIMIT_BYTES} ${count}`);
      step.diagnostic(`${kind}, ${groups}: ${output.match(/^(peak|handshake_|\d+ locks).*/gm).join("; ")}`);
    }
  });

  for (const [mistake, edit, words] of [
    ["a key that only root can read", "chmod 600 /etc/ticketing/key.pem", "Permission denied"],
    ["a relative path", `sed -i s,/etc/ticketing/token,token, ${SETTINGS}`, "the token file cannot be read"],
    ["a comment after a value", `sed -i '/DURABLE/s/$/ # safer/' ${SETTINGS}`, "true # safer"],
    ["`export`", `sed -i '/_TLS_/s/^/export /' ${SETTINGS}`, "TICKETING_TLS_CERT is not being passed"],
  ]) {
    await t.test(`the check finds ${mistake}, and the server goes on`, async () => {
      const processId = "systemctl show --property MainPID ticketing-server";
      const before = await sh(`${edit}\n${processId}`);
      const [exitCode] = await machine.attempt(`cd /etc/ticketing\n${reload}`);
      assert.equal(await sh(`cp --archive good/. /etc/ticketing\n${processId}`), before);
      assert.notEqual(exitCode, 0);
      await logged("err", words);
    });
  }

  await t.test("a start fails if `export` hides a setting, and is not tried again", async () => {
    // The reload above has logged the same words.
    const start = (await sh(`sed -i '/_TLS_/s/^/export /' ${SETTINGS}\njournalctl --sync\ndate +@%s.%6N`)).trim();
    const [exitCode, output] = await machine.attempt("systemctl restart ticketing-server");
    assert.notEqual(exitCode, 0, output);
    assert.equal(await sh("systemctl show --property ExecMainStatus --value ticketing-server"), "78\n");
    await sh("systemctl is-failed ticketing-server\ncp --archive good/. /etc/ticketing\nsystemctl start ticketing-server");
    await eventually(
      `journalctl -u ticketing-server -p err --since ${start} -o cat | grep 'TICKETING_TLS_CERT is not being passed'`,
    );
  });

  await t.test("the journal has priorities, and wrong settings are not tried again", async () => {
    await logged("info", "with these limits");
    await sh(`printf 'TICKETING_LOG_FORMAT=json\\nTICKETING_MAX_KEYS=0\\n' >>${SETTINGS}\n! systemctl restart ticketing-server`);
    assert.match(JSON.parse(await logged("err", '"level":"ERROR"')).message, /--max-keys/);
    assert.equal(await sh("systemctl show --property ExecMainStatus --value ticketing-server"), "78\n");
    await sh("systemctl is-failed ticketing-server\ncp --archive good/. /etc/ticketing\nsystemctl start ticketing-server");
    await sh("! ticketing ping --addresses 127.0.0.1:5300");
    await logged("warning", " WARN ");
    assert.doesNotMatch(await sh(code("monitoring.md", "--priority warning")), / INFO /);
  });

  await t.test("a lock survives a restart, an upgrade, a crash and a power cut", async () => {
    const events = [
      () => sh(code("upgrading.md", "systemctl restart ticketing-server &&")),
      () => sh(`${code("upgrading.md", "dpkg --unpack").trim()} && sync`),
      () => sh("systemctl kill --signal KILL ticketing-server"),
      () => machine.cutPower().then(() => machine.boot()),
    ];
    for (const [number, event] of events.entries()) {
      const token = await hold(url, `seat-${number}`);
      await event();
      await eventually(`sudo ticketing-server locks | grep ${token}`);
    }
  });

  await t.test("an upgrade leaves a stopped service stopped and enabled, and a removal keeps its locks", async () => {
    const token = await hold(url, "reinstalled");
    for (const step of ["systemctl stop ticketing-server", "dpkg --remove ticketing-server"]) {
      await sh(`${step}\ndpkg --install ticketing-server_*.deb`);
      await refused("systemctl is-enabled ticketing-server\nsystemctl is-active ticketing-server", /^enabled\ninactive\n$/);
      await sh(`systemctl start ticketing-server\nticketing-server locks | grep ${token}`);
    }
  });

  await t.test("Certbot's hook brings a new certificate into use", async () => {
    const hook = code("tls.md", "renewal-hooks");
    await sh(`mkdir -p "$(dirname ${hook})"\ncat >${hook} <<'END'\n${code("tls.md", "fullchain.pem")}END\nchmod +x ${hook}`);

    assert.match(await renew("locks.example"), /^Installed /m);
    assert.equal(await sh("stat --format %a /etc/ticketing/key.pem"), "640\n");
    await eventually(`ticketing ping --url '${url.replace("ticketing-certificates", "renewed-locks.example")}'`);
  });

  await t.test("Certbot's hook ignores the renewal of another site", async () => {
    assert.doesNotMatch(await renew("www.locks.example"), /Installed/);
    await sh("for file in cert.pem key.pem; do cmp renewed-locks.example/slot-0/$file /etc/ticketing/$file; done");
  });

  await t.test("the unit works without the package, and without settings", async () => {
    await sh(`cp /usr/bin/ticketing* /tmp; dpkg --purge ticketing-server; userdel ticketing; rm -r /etc/ticketing
      mv /tmp/ticketing /tmp/ticketing-server /usr/bin
      cat >/etc/systemd/system/ticketing-server.service <<'END'\n${readFileSync(join(DOCS, "../packaging/ticketing-server.service"), "utf8")}END
      ${code("systemd.md", "useradd")}${code("systemd.md", " init ")}${code("systemd.md", "enable --now")}${reload}
      ticketing lock seat -- true`);
  });

  await t.test("systemd: a lost directory is refused, and the handbook's recovery waits", async () => {
    await sh("systemctl stop ticketing-server\nrm -r /var/lib/ticketing\n! systemctl start ticketing-server");
    await sh(`${code("runbooks.md", "sudo ticketing-server init --wait")}\nsystemctl start ticketing-server`);
    await refused("ticketing-server status", /predecessor's leases/);
  });

  await t.test("systemd: a first start on a busy port fails, and can be repeated", async () => {
    await sh("systemctl stop ticketing-server\nrm -r /var/lib/ticketing");
    await pasteOntoBusyPort(visit("systemd", ["locks.example:5600"]));
    await sh(`systemctl stop ticketing-server\nrm ${SETTINGS} /etc/ticketing/token`);
  });

  await t.test("the form's text starts a node, which waits for the others", async () => {
    const { certificates, parts, plan } = results("systemd", 3, ["a.example", "locks.example:5500", "c.example"], true);
    await sh(`rm -r ticketing-certificates\n${certificates.text}${parts[1].text}${reload}`);
    assert.match(await logged("info", plan.secrets.fingerprints[3]), /tls=on slot=1 /);
    await sh(code("growing.md", "disable --now"));
  });

  await t.test("a container with the default address names the remedy, and serves its sidecar", async () => {
    await sh(`${code("install.md", "docker load")}\ndocker run --detach --name plain ticketing-server:${version}`);
    await eventually("docker logs plain 2>&1 | grep TICKETING_LISTEN=0.0.0.0:5225");
    await eventually("docker exec plain /ticketing lock seat -- /ticketing --version");
    assert.match(await sh("docker inspect --format '{{.Config.User}} {{.Path}}' plain"), /^65532:65532 \/ticketing-server$/m);
    await sh("docker rm --force plain");
  });

  await t.test("the handbook's container serves the host, and the command line of the image", async () => {
    // A build would have to download its base image.
    const tag = `docker tag ticketing-server:${version} ticketing-server`;
    const init = code("install.md", "docker build").replace("docker build --tag ticketing-server .", tag);
    await sh(`${init}${code("install.md", "docker run --detach")}export -p >variables`);
    await eventually(". ./variables; ticketing lock seat -- true");
    const address = "$(docker inspect --format '{{.NetworkSettings.IPAddress}}' $(docker ps --quiet))";
    await sh(`. ./variables; export TICKETING_URL="ticketing://$TICKETING_TOKEN@${address}"
      ${code("docker.md", "--entrypoint")}`);
  });

  await t.test("the handbook's container keeps a lock over a restart, and when it is killed and replaced", async (step) => {
    const remove = "docker rm --force $(docker ps --quiet)";
    step.after(() => sh(remove));
    const [start] = /^docker run[^]*/m.exec(code("install.md", "docker run --detach"));
    const containerUrl = await sh('. ./variables; printf %s "ticketing://$TICKETING_TOKEN@127.0.0.1"');

    const events = ["docker restart ticketing", `${remove}\n${start}`];
    for (const [number, event] of events.entries()) {
      const token = await hold(containerUrl, `seat-${number}`);
      await sh(`. ./variables\n${event}`);
      await eventually(`docker exec $(docker ps --quiet) /ticketing-server locks | grep ${token}`);
    }
  });

  for (const [place, container, state] of [
    ["docker", "ticketing-server", "ticketing-state"],
    ["compose", "ticketing-server-server-1", "ticketing-server_state"],
  ]) {
    const form = visit(place, ["locks.example:5400"]);
    const remove = `docker rm --force ${container}\ndocker volume rm ${state}`;
    const isWaiting = `docker exec ${container} /ticketing-server status | grep "predecessor's leases"`;
    /** The start only returns after the wait, or when the container is gone. @type {(steps: string) => Promise<void>} */
    const expectWait = async (steps) => {
      await sh(`rm -f ended\n{ sh -e <<'SCRIPT' || true; touch ended; } >/dev/null 2>&1 &\n${steps}SCRIPT`);
      await eventually(isWaiting);
      await sh(`[ ! -e ended ]\ndocker stop ${container}`);
      await eventually("[ -e ended ]");
      await sh(remove);
    };

    await t.test(`${place}: a lock survives a crash, another paste and a missed mount`, async () => {
      url = await deploy(form);
      const token = await hold(url, "seat");
      assert.equal(await sh("stat --format %a ticketing-server"), "700\n");
      await sh(`docker kill ${container}\ndocker start ${container}`);
      await eventually(`${form.locks} </dev/null | grep ${token}`);

      await pasteAgain(form, url);
      await missMount(form, url, { stop: `docker stop ${container}`, directory: volume(state) });
    });

    await t.test(`${place}: a new volume is refused, and the handbook's recovery waits`, async () => {
      await sh(remove);
      await refused(form.text, NO_RECORD);

      const recovery = code("runbooks.md", place === "docker" ? "docker run --rm" : "docker compose run");
      await sh(`cd ticketing-server\n${recovery}`);
      await expectWait(form.start);
    });

    await t.test(`${place}: on a replacement machine, \`--wait\` makes the server wait`, async () => {
      await prepare(form);
      await expectWait(firstSteps(form, "--wait </dev/null"));
    });

    await t.test(`${place}: a first start on a busy port fails, and can be repeated`, async (step) => {
      step.after(() => sh(remove));
      await pasteOntoBusyPort(form);
    });
  }

  await t.test("the handbook's Compose file keeps a lock over a crash, `compose down` and a missed mount", async () => {
    const start = code("docker.md", "docker compose up");
    const output = await sh(`mkdir single; cd single
      cat >compose.yaml <<'END'\n${code("docker.md", "services:")}END
      ${code("docker.md", "mkdir secrets")}${code("docker.md", "server init")}${start}${code("docker.md", "cat secrets/token")}echo "$TICKETING_URL"`);
    url = output.trim().split("\n").at(-1);
    const token = await hold(url, "seat");
    await sh("cd single\ndocker compose kill\ndocker compose down\ndocker compose up --detach");
    await eventually(`docker exec single-server-1 /ticketing-server locks | grep ${token}`);

    const text = `cd single\n{\n${start}} || { docker compose logs --tail 5; exit 1; }`;
    const locks = "docker exec single-server-1 /ticketing-server locks";
    await missMount({ text, locks }, url, { stop: "docker stop single-server-1", directory: volume("single_state") });
    await refused(`(cd single\ndocker compose down --volumes)\n${text}`, NO_RECORD);
    await sh("cd single\ndocker compose down");
  });

  await t.test("the form's cluster keeps a lock over `compose down`", async () => {
    const form = visit("compose", deployment.proposed("compose", 3));
    url = await deploy(form);
    await pasteAgain(form, url);
    const token = await hold(url, "seat");
    await sh("cd ticketing-server\ndocker compose down\ndocker compose up --detach");
    await eventually(`docker exec ticketing-server-node-1-1 /ticketing-server locks | grep ${token}`);
  });
});

assert.ok(chosenCount > 0, `no scenario has "${SCENARIO}" in its name`);
