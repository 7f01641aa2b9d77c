// Runs the README's programs with work that outlasts the lease. Needs a server in TICKETING_URL.
#include <iostream>
#include <ticketing/ticketing.hpp>

// Lasts until a rival gets the key. Locks are not re-entrant, so the same broker can be the rival.
static void work(ticketing::Broker &broker) {
    broker.acquire("order-1234", {std::chrono::seconds(20), std::chrono::seconds(30)}).release();
}

#include "overrun_first.inc"
#include "overrun_retry.inc"

static bool reports_overrun(const char *name, int (*program)()) {
    try {
        program();
        std::cerr << name << ": the program hid the overrun\n";
    } catch (const ticketing::LeaseEnded &) {
        return true;
    } catch (const std::exception &error) {
        std::cerr << name << ": " << error.what() << '\n';
    }
    return false;
}

int main() {
    const bool first_reports = reports_overrun("example.cpp", overrun_first);
    const bool retry_reports = reports_overrun("retry.cpp", overrun_retry);
    return first_reports && retry_reports ? 0 : 1;
}
