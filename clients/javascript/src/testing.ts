// A real server for tests, with any test runner: `ticketing-client/testing`.

import { createRequire } from "node:module";
import { resolve } from "node:path";
import { Broker } from "./broker.js";
import { DevProcess } from "./dev-process.js";
import { ClosedError, InvalidInputError } from "./errors.js";
import { checkObject, type UrlOptions } from "./options.js";

/** The name of the program, and of the npm package that has it. */
const SERVER = "ticketing-server";
const REMEDY =
  "install it with `cargo install --locked --path crates/server` in a clone of Ticketing, " +
  "put it on the PATH, or set the program option to its path";

export interface TestServerOptions {
  /** 1 for a single server, or 3 or 5 for a cluster. Default: 1. */
  readonly nodes?: 1 | 3 | 5 | undefined;
  /** Whether the server uses TLS, with a temporary CA. Default: false. */
  readonly tls?: boolean | undefined;
  /** Whether the server allows long holds. Default: false. */
  readonly longHolds?: boolean | undefined;
  /**
   * The path of `ticketing-server`. By default, it is taken from the npm package of that name, or
   * else from the `PATH`.
   */
  readonly program?: string | undefined;
}

/** A running server or cluster on free loopback ports. */
export interface TestServer extends AsyncDisposable {
  /**
   * Returns the URL to use for `TICKETING_URL` or `Broker.fromUrl`. It may contain a client token.
   */
  url(): string;
  /** Returns a new broker, which is closed when the server stops. */
  broker(options?: UrlOptions): Broker;
  /**
   * Closes the brokers that `broker()` created, stops the server and waits for it to exit. Stopping
   * twice is safe.
   */
  stop(): Promise<void>;
}

/**
 * Starts `ticketing-server dev`, and waits until it grants locks. If you don't stop the server, it
 * exits when this process does.
 *
 * @throws Error if the program can't be started, exits early or isn't ready within 30 s. The
 * message includes the server's standard error.
 */
export async function startServer(options: TestServerOptions = {}): Promise<TestServer> {
  const flags = checkedFlags(options);
  const { program, remedy } =
    options.program === undefined
      ? await findProgram()
      : { program: options.program, remedy: REMEDY };
  const dev = new DevProcess(program, flags);
  const url = await dev.ready(remedy);

  const brokers: Broker[] = [];
  let isStopped = false;
  const stop = async (): Promise<void> => {
    isStopped = true;
    await Promise.all(brokers.map((broker) => broker.close()));
    await dev.stop();
  };

  return {
    url: () => url,
    broker(brokerOptions) {
      if (isStopped) throw new ClosedError("the test server is stopped; start a new one");
      const broker = Broker.fromUrl(url, brokerOptions);
      brokers.push(broker);
      return broker;
    },
    stop,
    [Symbol.asyncDispose]: stop,
  };
}

function checkedFlags(options: TestServerOptions): string[] {
  checkObject(
    options,
    { nodes: true, tls: true, longHolds: true, program: true },
    "the options must be an object, such as { nodes: 3 }",
  );
  const { nodes = 1, tls = false, longHolds = false, program = SERVER } = options;

  if (![1, 3, 5].includes(nodes)) {
    throw new InvalidInputError("nodes must be 1 for a single server, or 3 or 5 for a cluster");
  }
  if (typeof tls !== "boolean" || typeof longHolds !== "boolean") {
    throw new InvalidInputError("tls and longHolds must be true or false");
  }
  if (typeof program !== "string" || program === "") {
    throw new InvalidInputError(`program must be the path of ${SERVER}`);
  }

  return [
    ...(nodes > 1 ? ["--nodes", String(nodes)] : []),
    ...(tls ? ["--tls"] : []),
    ...(longHolds ? ["--long-holds"] : []),
  ];
}

interface ServerPackage {
  programPath(name: string): string;
}

/**
 * Finds the server program. Resolves its npm package from the working directory, then from this
 * file, and falls back to the `PATH`.
 */
async function findProgram(): Promise<{ program: string; remedy: string }> {
  let remedy = REMEDY;
  const loaders: (() => unknown)[] = [
    (): unknown => createRequire(resolve("package.json"))(SERVER),
    async () => ((await import(SERVER)) as { default: unknown }).default,
  ];

  for (const load of loaders) {
    const found = (await Promise.resolve()
      .then(load)
      .catch(() => undefined)) as ServerPackage | undefined;
    try {
      if (found !== undefined) return { program: found.programPath(SERVER), remedy };
    } catch (error) {
      // The package has no program for this platform. The PATH may have one.
      remedy = `${REMEDY}. The package says: ${String(error)}`;
    }
  }

  return { program: SERVER, remedy };
}
