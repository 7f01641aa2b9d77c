// Proposes addresses for the nodes, and checks those that were typed.
"use strict";
{
  const deployment = (globalThis.deployment ??= {});

  const PORT = 5225;
  const PORT_MAX = 65535;
  /** A node's port for other nodes is this much higher than its port for clients. */
  const PEER_PORT_OFFSET = 1000;
  /** And its port for metrics this much, which gives the handbook's 9225. */
  const HTTP_PORT_OFFSET = 4000;
  const LOOPBACK = /^(127(\.\d+){3}|\[::1\])$/;
  const HOST = /^([\w-]+(\.[\w-]+)*|\[[0-9a-f:.]+\])$/i;
  const OCTET = /^(25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)$/;
  const NAME_LENGTH_MAX = 253;
  const LABEL_LENGTH_MAX = 63;
  /** With these, all nodes of a cluster can run on one machine. */
  const TRIAL_PLACES = ["shell", "compose"];
  const CONTAINER_PLACES = ["docker", "compose"];

  const isLoopback = (host) => LOOPBACK.test(host);
  const isIpv6 = (host) => host.startsWith("[");
  /** Whether a host is a name rather than an IP address. @type {(host: string) => boolean} */
  const isName = (host) => !isIpv6(host) && !/^[\d.]+$/.test(host);
  /** Whether a host can only be reached over IPv6. @type {(host: string, hasIpv6Names: boolean) => boolean} */
  const needsIpv6 = (host, hasIpv6Names) => (isName(host) ? hasIpv6Names : isIpv6(host));

  /** Whether the proposed addresses are those of one machine. */
  const isTrial = (place, count) => count === 1 || TRIAL_PLACES.includes(place);

  /** The addresses before anything is typed: they work on one machine, or they are examples. */
  const proposed = (place, count) => {
    const address = (at) => (isTrial(place, count) ? `127.0.0.1:${PORT + at}` : `locks-${at + 1}.example:${PORT}`);
    return Array.from({ length: count }, (_, at) => address(at));
  };

  /** The usual spelling of an IPv6 address in brackets, if it is one. */
  const ipv6 = (host) => {
    try {
      return new URL(`http://${host}`).hostname;
    } catch {
      return undefined;
    }
  };

  /** The error in a text with a character that no field takes and that may be invisible. It continues the field's name. */
  const characterFault = (text) => {
    const [found] = /[^ -~]/u.exec(text) ?? [];
    const code = found?.codePointAt(0).toString(16).toUpperCase().padStart(4, "0");
    return found && `has the character U+${code}. Type it again, with ASCII letters, digits and punctuation.`;
  };

  /** The error in a host that has only allowed characters. */
  const hostFault = (host) => {
    if (isIpv6(host)) return ipv6(host) ? undefined : "is not a valid IPv6 address. Enter something like [2001:db8::1]";
    const labels = host.split(".");
    if (/^\d+$/.test(host)) return `is only a number. Put the host name before the port, like locks.example:${PORT}`;
    // A resolver reads such a host as an IPv4 address, also in forms such as 127.1 and 010.0.0.1.
    if (/^(\d+|0x[0-9a-f]+)$/.test(labels.at(-1))) {
      const isIpv4 = labels.length === 4 && labels.every((label) => OCTET.test(label));
      return isIpv4 ? undefined : "is not a valid IPv4 address. Type four numbers from 0 to 255, without leading zeros.";
    }
    if (labels.some((label) => /^-|-$/.test(label)))
      return 'has a part that begins or ends with "-". Enter something like locks-1.example';
    if (host.length > NAME_LENGTH_MAX || labels.some(({ length }) => length > LABEL_LENGTH_MAX)) {
      return `is too long. Type a name of at most ${NAME_LENGTH_MAX} characters, and ${LABEL_LENGTH_MAX} between two dots.`;
    }
    return undefined;
  };

  const parse = (text) => {
    const [, host, port] = /^(\[.*\]|[^:]*)(?::(\d+))?$/.exec(text) ?? [];
    if (!host || !HOST.test(host)) return undefined;
    // A server listens on IP addresses, and some systems resolve this name to another one first.
    const isLocal = host.toLowerCase() === "localhost";
    const usual = (isIpv6(host) && ipv6(host)) || host.toLowerCase();
    return { host: isLocal ? "127.0.0.1" : usual, port: port === undefined ? PORT : Number(port) };
  };

  /** How far each port of a node is above its port for clients. @type {(count: number, hasMetrics: boolean) => number[]} */
  const portOffsets = (count, hasMetrics) => [
    0,
    ...(count > 1 ? [PEER_PORT_OFFSET] : []),
    ...(hasMetrics ? [HTTP_PORT_OFFSET] : []),
  ];

  /** The error in an address, which continues "The address ...". */
  const addressFault = (text, place, count, hasMetrics, hasIpv6Names) => {
    if (text === "") return "is missing. Type the name or the IP address of the machine.";
    if (characterFault(text)) return characterFault(text);
    if (text.includes("://")) return 'begins with a scheme. Leave out everything up to "://".';
    if (/^[0-9a-f]*:[0-9a-f:]*:[0-9a-f:.]*$/i.test(text)) return `is IPv6. Put it in brackets: [${text}]`;
    const address = parse(text);
    if (!address) return `is not HOST or HOST:PORT. Enter something like locks.example or locks.example:${PORT}`;
    if (hostFault(address.host)) return hostFault(address.host);
    if (/^(0\.0\.0\.0|\[::\])$/.test(address.host)) return "is a wildcard address. Type the address that clients connect to.";
    if (count > 1 && CONTAINER_PLACES.includes(place) && needsIpv6(address.host, hasIpv6Names)) {
      return "is IPv6, which containers cannot reach by default. Type an IPv4 address, or a name that has one.";
    }
    const offset = Math.max(...portOffsets(count, hasMetrics));
    const portMax = PORT_MAX - offset;
    if (address.port >= 1 && address.port <= portMax) return undefined;
    const use = hasMetrics ? "metrics are served" : "nodes talk to each other";
    const reason = offset === 0 ? "" : `, because ${use} on that port + ${offset}`;
    return `has port ${address.port}. Choose a port from 1 to ${portMax}${reason}.`;
  };

  /** A conflict of a node with earlier ones, which continues "Node 2 ...". */
  const conflict = (node, before, place, offsets, metrics) => {
    const ports = ({ port }) => offsets.map((offset) => port + offset);
    // Metrics for the network take their port on all of the machine's loopback addresses.
    const sharesLoopback = (host) => metrics === "network" && isLoopback(host) && isLoopback(node.host);
    const neighbours = before.filter(({ host }) => host === node.host || sharesLoopback(host));
    const rival = neighbours.find((other) => ports(other).some((port) => ports(node).includes(port)));
    if (rival) {
      return `and node ${rival.number} need the same port on the same machine. Use a different machine or port.`;
    }
    if (neighbours.length > 0 && !TRIAL_PLACES.includes(place)) {
      return (
        `is on the same machine as node ${neighbours[0].number}. Use a different machine. ` +
        "To try a cluster on one machine, choose Shell or Compose."
      );
    }
    if (before.length > 0 && isLoopback(before[0].host) !== isLoopback(node.host)) {
      return "and node 1 cannot reach each other: a loopback address only works on its own machine. Type the machines' names.";
    }
    return undefined;
  };

  /** The nodes with the typed addresses, and the error of each, if any. `metrics` is "local", "network" or empty. */
  const readNodes = (place, typed, metrics = "", hasIpv6Names = false) => {
    const hasMetrics = metrics !== "";
    const texts = typed.map((text) => text.trim());
    const nodes = texts.map((text, at) => ({ number: at + 1, ...parse(text) }));
    const faults = texts.map((text) => {
      const found = addressFault(text, place, texts.length, hasMetrics, hasIpv6Names);
      return found && `The address ${found}`;
    });
    nodes.forEach((node, at) => {
      if (faults[at]) return;
      const found = conflict(
        node,
        nodes.slice(0, at).filter((_, other) => !faults[other]),
        place,
        portOffsets(texts.length, hasMetrics),
        metrics,
      );
      faults[at] = found && `Node ${node.number} ${found}`;
    });
    return { nodes, faults };
  };

  Object.assign(deployment, {
    HTTP_PORT_OFFSET,
    PEER_PORT_OFFSET,
    PORT,
    characterFault,
    isLoopback,
    isName,
    isTrial,
    needsIpv6,
    proposed,
    readNodes,
  });
}
