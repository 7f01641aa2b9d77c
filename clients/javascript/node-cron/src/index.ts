// A run coordinator for node-cron on the Ticketing lock server. The implementation is in
// `ticketing-client`, because that package can be installed from a git URL.

export { lockKey, TicketingCoordinator, type CoordinatorOptions } from "ticketing-client/node-cron";
