// Writes the command that makes the certificates. The program makes them, so no private key is in the page or the clipboard.
"use strict";
{
  const deployment = (globalThis.deployment ??= {});
  const { isCluster, isLoopback, machines, quoted, setUpId, subshell } = deployment;

  /** In the user's home directory. */
  const CERTIFICATES = "ticketing-certificates";

  /** The directory with the certificate, the key and the authority of a node. */
  const certificatesOf = ({ number }) => `~/${CERTIFICATES}/slot-${number - 1}`;

  /** The name of an empty file beside each certificate, which tells it from those of other secrets or hosts. */
  const certificateMark = ({ secrets, place, nodes }) => setUpId([secrets.token, place, ...nodes.map(({ host }) => host)].join());

  /** Ends a script unless the node's certificate was made for this plan. @type {(plan: object, node: object) => string} */
  const certificateCheck = (plan, node) => `    if [ ! -e ${certificatesOf(node)}/${certificateMark(plan)} ]; then
      echo "The certificate in ${certificatesOf(node)} is missing, or was made for other secrets or answers."
      echo "Move any old ~/${CERTIFICATES} away, and repeat the form's step 'Create the certificates'."
      exit 1
    fi
`;

  /** `servers` has the hosts of each certificate. `next` only runs if the certificates are new. */
  const certificatesCommand = (plan, servers, next = "") => {
    const hosts = servers.map((all) => [...new Set(all)].join("/")).join(",");
    return subshell(`  ticketing-server certificates --hosts ${quoted(hosts)} --out ~/${CERTIFICATES}
  for slot in ~/${CERTIFICATES}/slot-*; do touch "$slot/${certificateMark(plan)}"; done
${next}`);
  };

  /** The step before the start. A certificate has the hosts of all nodes of its machine, which may then share one. */
  const certificateStep = (plan, hostsOf = ({ host }) => [host]) => {
    const neighbours = (node) => machines(plan.nodes).find((nodes) => nodes.includes(node));
    const servers = plan.nodes.map((node) => neighbours(node).flatMap(hostsOf));
    const [first] = plan.nodes;
    const copy = isCluster(plan)
      ? `Copy \`${certificatesOf(first)}\` to the same path on node 1's machine, \`slot-1\` to node 2's, and so on. `
      : `Copy \`${certificatesOf(first)}\` to the same path on the server's machine. `;
    return {
      intro: `Run this once, on your own machine. ${isLoopback(first.host) ? "" : copy}Clients need only \`ca.pem\`.`,
      text: certificatesCommand(plan, servers),
    };
  };

  Object.assign(deployment, {
    CERTIFICATES,
    certificateCheck,
    certificateMark,
    certificateStep,
    certificatesCommand,
    certificatesOf,
  });
}
