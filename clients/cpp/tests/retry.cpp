// Runs the README's retry loop with work that takes a second, busy lock. Needs a server in TICKETING_URL.
#include <cstdlib>
#include <iostream>
#include <ticketing/ticketing.hpp>

static int runs = 0;

static void work(ticketing::Broker &broker) {
    if (++runs > 1) {
        std::cerr << "the work ran twice\n";
        std::_Exit(1);
    }

    // Locks are not re-entrant, so the first ticket keeps the key busy.
    const ticketing::AcquireOptions one_try{std::chrono::seconds(0), std::chrono::seconds(30)};
    const ticketing::Ticket first = broker.acquire("busy", one_try);
    const ticketing::Ticket second = broker.acquire("busy", one_try);
}

#include "readme_retry.inc"

int main() {
    try {
        readme_retry();
        std::cerr << "the example hid the failure of its work\n";
    } catch (const ticketing::Timeout &) {
        return runs == 1 ? 0 : 1;
    } catch (const std::exception &error) {
        std::cerr << error.what() << '\n';
    }
    return 1;
}
