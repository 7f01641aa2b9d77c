// Settles payments: collects the money for sold seats, and returns all other payments. Those are left
// when a shop dies or is too slow between payment and sale.

import { setTimeout as sleep } from "node:timers/promises";
import { Broker } from "ticketing-client";

const { SHOP_URL, SHOP_BANK } = process.env;
const PAUSE_MS = 500;

const locks = Broker.fromEnv();

async function settle(payment, seat) {
  // The shops use the same lock, so no sale of this seat is in progress.
  await locks.withLock(`seat-${seat}`, { wait: 10, budget: 5, lease: 8 }, async (lock) => {
    const sale = await call(`${SHOP_URL}/verdict`, { seat, token: String(lock.token) });
    const state = sale.payment === payment ? "collected" : "cancelled";
    await call(`${SHOP_BANK}/settle`, { payment, state });
  });
}

async function call(url, body) {
  const response = await fetch(url, body && { method: "POST", body: JSON.stringify(body) });
  if (!response.ok) throw new Error(`${url}: ${response.status} ${await response.text()}`);
  return response.json();
}

const underWay = new Set();

// Payments are listed before their seat is locked, so the lock's token is higher than their buyers'.
async function round() {
  for (const [payment, { seat, state }] of Object.entries(await call(`${SHOP_BANK}/payments`))) {
    if (state !== "open" || underWay.has(payment)) continue;
    underWay.add(payment);
    settle(payment, seat)
      .catch(report)
      .finally(() => underWay.delete(payment));
  }
}

/** After any error, including Indeterminate, the payment is still open and the next round tries again. */
function report(error) {
  console.error(`${new Date().toISOString()} ${error.message}`);
}

console.log("settling payments");
for (;;) {
  await round().catch(report);
  await sleep(PAUSE_MS);
}
