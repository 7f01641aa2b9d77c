// Client for the Ticketing lock server.

export { keyForName } from "./adapters/key.js";
export { Broker } from "./broker.js";
export {
  BusyError,
  CancelledError,
  ClientCapacityError,
  ClosedError,
  HoldRefusedError,
  IndeterminateError,
  InsufficientLeaseError,
  InvalidInputError,
  isRetryable,
  LeaseEndedError,
  NoLeaderError,
  NotConnectedError,
  RejectedError,
  ReleaseUnconfirmedError,
  TicketingError,
  TimeoutError,
  UnauthorizedError,
  type TicketingErrorCode,
} from "./errors.js";
export type { BrokerListener } from "./events.js";
export type { BrokerLike, TicketLike } from "./interfaces.js";
export type { Key } from "./keys.js";
export type {
  AcquireOptions,
  BrokerOptions,
  LongWaitOptions,
  TlsOptions,
  UrlOptions,
} from "./options.js";
export type { ReleaseOutcome } from "./lock.js";
export { Ticket, type TicketDomain } from "./ticket.js";
