// Writes the command that makes the certificates. The program makes them, so no private key is in the page or the clipboard.
"use strict";
{
  const deployment = (globalThis.deployment ??= {});
  const { isCluster, isLoopback, machines, quoted } = deployment;

  /** In the user's home directory. */
  const CERTIFICATES = "ticketing-certificates";

  /** The directory with the certificate, the key and the authority of a node. */
  const certificatesOf = ({ number }) => `~/${CERTIFICATES}/slot-${number - 1}`;

  /** `servers` has the hosts of each certificate. */
  const certificatesCommand = (servers) => {
    const hosts = servers.map((all) => [...new Set(all)].join("/")).join(",");
    return `ticketing-server certificates --hosts ${quoted(hosts)} --out ~/${CERTIFICATES}\n`;
  };

  /** The step before the start. A certificate has the hosts of all nodes of its machine, which may then share one. */
  const certificateStep = (plan, hostsOf = ({ host }) => [host]) => {
    const neighbours = (node) => machines(plan.nodes).find((nodes) => nodes.includes(node));
    const [first] = plan.nodes;
    const copy = isCluster(plan)
      ? `Copy \`${certificatesOf(first)}\` to the same path on node 1's machine, \`slot-1\` to node 2's, and so on. `
      : `Copy \`${certificatesOf(first)}\` to the same path on the server's machine. `;
    return {
      intro: `Run this once, on your own machine. ${isLoopback(first.host) ? "" : copy}Clients need only \`ca.pem\`.`,
      text: certificatesCommand(plan.nodes.map((node) => neighbours(node).flatMap(hostsOf))),
    };
  };

  Object.assign(deployment, { CERTIFICATES, certificateStep, certificatesCommand, certificatesOf });
}
