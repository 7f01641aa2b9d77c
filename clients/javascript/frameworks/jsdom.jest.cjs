/**
 * The client under jsdom, which lacks some globals of Node.js, and has its own Uint8Array.
 *
 * @jest-environment jsdom
 */

const { Broker, keyForName } = require("../dist/cjs/index.js");
const { startServer } = require("../dist/cjs/testing.js");

test("a long name and a Buffer are keys, and a Buffer is a token", async () => {
  const server = await startServer();
  const broker = server.broker();
  try {
    await new Broker({ addresses: new URL(server.url()).host, token: Buffer.alloc(16, "t") }).close();
    const ticket = await broker.acquireSet([keyForName("é".repeat(100)), Buffer.from("k")], { wait: 30, lease: 60 });
    expect(await ticket.release()).toBe("released");
  } finally {
    await broker.close();
    await server.stop();
  }
}, 60_000);
