// Finds ports for a cluster on loopback.
"use strict";

const { createServer } = require("node:net");

const PEER_PORT_OFFSET = 1000;
const HTTP_PORT_OFFSET = 4000;

const isFree = (port) =>
  new Promise((resolve) => {
    const server = createServer().on("error", () => resolve(false));
    server.listen(port, "127.0.0.1", () => server.close(() => resolve(true)));
  });

/** Three free ports with free ports for peers and HTTP. All are below the ports that the kernel gives to connections. */
const freePorts = async () => {
  const found = [];
  for (let port = 20_000 + (process.pid % 8_000); found.length < 3; port += 1) {
    const ports = [port, port + PEER_PORT_OFFSET, port + HTTP_PORT_OFFSET];
    if ((await Promise.all(ports.map(isFree))).every(Boolean)) found.push(port);
  }
  return found;
};

module.exports = { freePorts };
