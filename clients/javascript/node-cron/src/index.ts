// A run coordinator for node-cron on the Ticketing lock server. Its code is in the client, which a
// git URL can install.

export { lockKey, TicketingCoordinator, type CoordinatorOptions } from "ticketing-client/node-cron";
