/**
 * Returns the path of a native program for this machine: the server, or the command line.
 *
 * @throws If there are no programs for this platform, or their package is not installed.
 */
export function programPath(name: "ticketing-server" | "ticketing"): string;
