// Tests of the C++ API with a minimal server. The tests of the C library cover the protocol.

#include <arpa/inet.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cstring>
#include <fstream>
#include <functional>
#include <future>
#include <string>
#include <thread>
#include <type_traits>

#include <gtest/gtest.h>

#include <ticketing/ticketing.hpp>

namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

const ticketing::AcquireOptions times{seconds(5), seconds(30)};

// Accepts any proof, grants every acquire with the next token, and confirms every release. It does not know
// withdrawals. Runs until the process ends.
class Server {
  public:
    Server() : listener_(socket(AF_INET, SOCK_STREAM, 0)) {
        sockaddr_in address{};
        address.sin_family = AF_INET;
        address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
        socklen_t size = sizeof address;
        if (bind(listener_, reinterpret_cast<sockaddr *>(&address), size) != 0 || listen(listener_, 64) != 0 ||
            getsockname(listener_, reinterpret_cast<sockaddr *>(&address), &size) != 0) {
            throw std::runtime_error("cannot listen on loopback");
        }
        address_ = "127.0.0.1:" + std::to_string(ntohs(address.sin_port));
        std::thread([this] { accept_all(); }).detach();
    }

    const std::string &address() const { return address_; }

    // The opcode that answers acquires. 'A' grants; 0 sends no answer.
    std::atomic<char> acquire_answer{'A'};
    std::atomic<int> releases{0};
    // The opcode that answers releases. 'R' confirms them, also those of sets.
    std::atomic<char> release_answer{'R'};
    // The opcode that answers the restarts of long holds.
    std::atomic<char> restart_answer{'G'};

  private:
    void accept_all() {
        for (;;) {
            const int fd = accept(listener_, nullptr, nullptr);
            if (fd < 0) {
                return;
            }
            std::thread([this, fd] { serve(fd); }).detach();
        }
    }

    void serve(int fd) {
        unsigned char hello[28] = {'T', 'C', 'K', 'C', 'L', 'I', '3', 0, 0, 3, 0, 255};
        unsigned char bytes[2100];
        send(fd, hello, sizeof hello, MSG_NOSIGNAL);
        if (read_all(fd, bytes, 32)) {
            send(fd, "\1", 1, MSG_NOSIGNAL);
            unsigned char head[3];
            while (read_all(fd, head, 3) && read_all(fd, bytes, static_cast<std::size_t>(head[1] << 8 | head[2]))) {
                answer(fd, head[0], bytes);
            }
        }
        close(fd);
    }

    void answer(int fd, unsigned char op, const unsigned char *body) {
        unsigned char reply[20] = {op, 0, 8};
        std::memcpy(reply + 3, body, 8);
        if (op == 'R' && body[16] == 0) {
            // The key of a withdrawal begins with a zero byte.
            reply[0] = 'N';
        } else if (op == 'R' && body[16] == '\n') {
            // The client's name is not counted as a release.
        } else if (op == 'G' && body[18] == ' ') {
            reply[0] = static_cast<unsigned char>(restart_answer);
            reply[2] = reply[0] == 'E' ? 9 : 8;
            reply[11] = 1;
        } else if (op == 'R' || op == 'G') {
            ++releases;
            reply[0] = release_answer == 'R' ? op : static_cast<unsigned char>(release_answer);
            reply[2] = reply[0] == 'E' ? 9 : 8;
            reply[11] = 1;
        } else if (acquire_answer == 'A') {
            const std::uint64_t token = ++token_;
            reply[2] = 16;
            for (int index = 0; index < 8; ++index) {
                reply[11 + index] = static_cast<unsigned char>(token >> (56 - 8 * index));
            }
        } else if (acquire_answer == 0) {
            return;
        } else {
            reply[0] = static_cast<unsigned char>(acquire_answer);
            // An E reply has an error code.
            reply[2] = reply[0] == 'E' ? 9 : 8;
            reply[11] = 2;
        }
        send(fd, reply, 3U + reply[2], MSG_NOSIGNAL);
    }

    static bool read_all(int fd, unsigned char *bytes, std::size_t size) {
        for (std::size_t at = 0; at < size;) {
            const ssize_t count = recv(fd, bytes + at, size - at, 0);
            if (count <= 0) {
                return false;
            }
            at += static_cast<std::size_t>(count);
        }
        return true;
    }

    int listener_;
    std::string address_;
    std::atomic<std::uint64_t> token_{0};
};

class BrokerTest : public testing::Test {
  protected:
    BrokerTest() : broker_(ticketing::Options(server().address())) {
        server().acquire_answer = 'A';
        server().restart_answer = 'G';
        server().release_answer = 'R';
        server().releases = 0;
        broker_.wait_ready(seconds(5));
    }

    static Server &server() {
        static Server *const test_server = new Server;
        return *test_server;
    }

    ticketing::Broker broker_;
};

static_assert(!std::is_copy_constructible_v<ticketing::Ticket>);
static_assert(std::is_nothrow_move_constructible_v<ticketing::Ticket>);
static_assert(std::is_nothrow_move_constructible_v<ticketing::Broker>);

TEST_F(BrokerTest, AcquiresAndReleases) {
    ticketing::Ticket ticket = broker_.acquire("order-1", times);
    EXPECT_GT(ticket.token(), 0U);
    EXPECT_EQ(ticket.domain(), "single");
    EXPECT_EQ(ticket.keys(), std::vector<std::string>{"order-1"});
    EXPECT_GT(ticket.remaining(), seconds(25));
    EXPECT_LE(ticket.remaining(), seconds(30));
    EXPECT_EQ(ticket.release(), ticketing::ReleaseOutcome::released);
    EXPECT_EQ(ticket.release(), ticketing::ReleaseOutcome::not_held);
    ticketing::Ticket set = broker_.acquire_set({"b", "a", "b"}, times);
    EXPECT_EQ(set.keys(), (std::vector<std::string>{"a", "b"}));
}

TEST_F(BrokerTest, TheDestructorReleasesTheLockAndMovingDoesNot) {
    {
        ticketing::Ticket first = broker_.acquire("k", times);
        const ticketing::Ticket second = std::move(first);
        EXPECT_EQ(server().releases, 0);
        EXPECT_GT(second.token(), 0U);
    }
    // Closing waits for pending releases.
    broker_.close();
    EXPECT_EQ(server().releases, 1);
}

TEST_F(BrokerTest, BusyNamesItsKeys) {
    server().acquire_answer = 'B';
    try {
        (void)broker_.acquire_set({"b", "a"}, times);
        FAIL() << "not refused";
    } catch (const ticketing::Busy &busy) {
        EXPECT_STREQ(busy.what(), "the server is at capacity; try again later or raise its limits; "
                                  "it refused the keys \"a\", \"b\"");
    }
}

TEST_F(BrokerTest, EachRefusalHasItsOwnExceptionClass) {
    server().acquire_answer = 'T';
    EXPECT_THROW((void)broker_.acquire("k", times), ticketing::Timeout);
    server().acquire_answer = 'B';
    EXPECT_THROW((void)broker_.acquire("k", times), ticketing::Busy);
    server().acquire_answer = 'I';
    EXPECT_THROW((void)broker_.acquire("k", times), ticketing::Indeterminate);
    server().acquire_answer = 'E';
    try {
        (void)broker_.acquire("k", times);
        FAIL() << "not rejected";
    } catch (const ticketing::Rejected &rejected) {
        EXPECT_EQ(rejected.rejection_code(), 2);
        EXPECT_STREQ(rejected.name(), "Rejected");
    }
}

TEST_F(BrokerTest, InvalidInputIsRejected) {
    EXPECT_THROW((void)broker_.acquire("a b", times), ticketing::InvalidInput);
    EXPECT_THROW((void)broker_.acquire("", times), ticketing::InvalidInput);
    EXPECT_THROW((void)broker_.acquire_set({}, times), ticketing::InvalidInput);
    EXPECT_THROW((void)broker_.acquire("k", {seconds(-1), seconds(30)}), ticketing::InvalidInput);
    EXPECT_THROW((void)broker_.acquire("k", {seconds(256), seconds(30)}), ticketing::InvalidInput);
    EXPECT_THROW((void)broker_.acquire("k", {seconds(1), seconds(0)}), ticketing::InvalidInput);
    EXPECT_THROW((void)broker_.acquire("k", {seconds(1), seconds(251)}), ticketing::InvalidInput);
    EXPECT_THROW((void)broker_.acquire("k", {seconds(1), seconds(5'000'000'000)}), ticketing::InvalidInput);
    EXPECT_THROW((void)broker_.acquire("k", {seconds(1), seconds(5), seconds(5)}), ticketing::InvalidInput);
    EXPECT_THROW(ticketing::Options("no where"), ticketing::InvalidInput);
    EXPECT_THROW(ticketing::Broker(ticketing::Options("10.0.0.1:1")), ticketing::InvalidInput);
    EXPECT_THROW(ticketing::Options("a:1").token("short"), ticketing::InvalidInput);
    EXPECT_THROW(ticketing::Broker(ticketing::Options("127.0.0.1:1").server_name("a.example")),
                 ticketing::InvalidInput);
    try {
        ticketing::Options("a:1").fingerprint("00");
        FAIL() << "not refused";
    } catch (const ticketing::InvalidInput &refused) {
        EXPECT_STREQ(refused.what(), "fingerprint \"00\": it must be 64 hexadecimal digits, as printed by the server");
    }
    try {
        (void)broker_.acquire("a b", times);
        FAIL() << "not refused";
    } catch (const ticketing::InvalidInput &refused) {
        EXPECT_STREQ(refused.what(), "a key must be 1 to 128 bytes of UTF-8, with no spaces or line breaks");
    }
}

template <typename Call> std::string refusal(Call call) {
    try {
        call();
    } catch (const ticketing::InvalidInput &refused) {
        return refused.what();
    }
    return "not refused";
}

TEST_F(BrokerTest, MissingAndNegativeTimes) {
    // The wait is optional: it is 0 by default. The lease is required.
    ticketing::AcquireOptions lease_only;
    lease_only.lease = seconds(5);
    EXPECT_EQ(lease_only.wait, milliseconds(0));
    EXPECT_GT(broker_.acquire("k", lease_only).token(), 0U);
    ticketing::AcquireOptions wait_only;
    wait_only.wait = seconds(5);
    EXPECT_EQ(refusal([&] { (void)broker_.acquire("k", wait_only); }), "lease: it must be 1 to 250 whole seconds");
    // An unchecked cast to the C type would turn these into weeks.
    for (const milliseconds timeout : {milliseconds(-1), milliseconds::min(), milliseconds::max()}) {
        EXPECT_EQ(refusal([&] { broker_.wait_ready(timeout); }), "timeout: it must be 0 to 2,147,483,647 ms");
    }
}

TEST_F(BrokerTest, ObjectsThatWereMovedFromThrow) {
    ticketing::Ticket ticket = broker_.acquire("k", times);
    const ticketing::Ticket owner = std::move(ticket);
    // NOLINTBEGIN(bugprone-use-after-move): the test needs it.
    EXPECT_EQ(refusal([&] { ticket.token(); }), "this ticket was moved from");
    EXPECT_THROW(ticket.domain(), ticketing::InvalidInput);
    EXPECT_THROW(ticket.remaining(), ticketing::InvalidInput);
    EXPECT_THROW(ticket.keys(), ticketing::InvalidInput);
    EXPECT_THROW(ticket.release(), ticketing::InvalidInput);
    EXPECT_THROW(ticket.release_async([](auto) {}), ticketing::InvalidInput);
    ticketing::Broker broker{ticketing::Options(server().address())};
    const ticketing::Broker other = std::move(broker);
    EXPECT_EQ(refusal([&] { (void)broker.acquire("k", times); }), "this broker was moved from");
    EXPECT_THROW(broker.acquire_async({"k"}, times, [](auto, auto) {}), ticketing::InvalidInput);
    EXPECT_THROW(broker.wait_ready(seconds(1)), ticketing::InvalidInput);
    EXPECT_THROW(broker.failure(), ticketing::InvalidInput);
    broker.close();
    ticketing::Operation operation = broker_.acquire_async({"l"}, times, [](auto, auto) {});
    const ticketing::Operation last = std::move(operation);
    operation.cancel();
    ticketing::Options options("127.0.0.1:1");
    const ticketing::Options taken = std::move(options);
    EXPECT_THROW(options.tls_insecure(), ticketing::InvalidInput);
    EXPECT_EQ(refusal([&] { ticketing::Broker unused(options); }), "these options were moved from");
    // NOLINTEND(bugprone-use-after-move)
}

TEST_F(BrokerTest, CallbacksAndCancelling) {
    std::promise<std::unique_ptr<ticketing::Ticket>> granted;
    broker_.acquire_async({"k"}, times, [&](ticketing_status, std::unique_ptr<ticketing::Ticket> ticket) {
        granted.set_value(std::move(ticket));
    });
    const std::unique_ptr<ticketing::Ticket> ticket = granted.get_future().get();
    ASSERT_NE(ticket, nullptr);
    std::promise<ticketing_status> released;
    ticket->release_async([&](ticketing_status status) { released.set_value(status); });
    EXPECT_EQ(released.get_future().get(), TICKETING_OK);
    ticketing_status second = TICKETING_OK;
    ticket->release_async([&](ticketing_status status) { second = status; });
    EXPECT_EQ(second, TICKETING_NOT_HELD);

    server().acquire_answer = 0;
    std::promise<ticketing_status> cancelled;
    ticketing::Operation operation =
        broker_.acquire_async({"k"}, times, [&](ticketing_status status, std::unique_ptr<ticketing::Ticket>) {
            cancelled.set_value(status);
        });
    operation.cancel();
    EXPECT_EQ(cancelled.get_future().get(), TICKETING_ERROR_CANCELLED);
}

// The conformance scenarios withdraw/granted-* cancel just before the grant arrives.
TEST_F(BrokerTest, ACancelJustAfterTheGrantLeavesTheTicketToTheCallback) {
    std::promise<ticketing::Operation> started;
    std::promise<std::unique_ptr<ticketing::Ticket>> granted;
    // The listener runs after the grant has arrived, but before the acquire's callback.
    ticketing::Broker broker(ticketing::Options(server().address()).listener([&](const ticketing_event &event) {
        if (event.kind == TICKETING_EVENT_ACQUIRED) {
            started.get_future().get().cancel();
        }
    }));
    started.set_value(broker.acquire_async(
        {"k"}, times, [&](ticketing_status, auto ticket) { granted.set_value(std::move(ticket)); }));

    const std::unique_ptr<ticketing::Ticket> ticket = granted.get_future().get();
    ASSERT_NE(ticket, nullptr);
    EXPECT_EQ(server().releases, 0);
    EXPECT_EQ(ticket->release(), ticketing::ReleaseOutcome::released);
}

const ticketing::AcquireOptions short_lease{seconds(5), seconds(1)};

void wait_for_lease_end(ticketing::Ticket &ticket) {
    std::promise<void> ended;
    ticket.on_lease_end([&] { ended.set_value(); });
    ended.get_future().wait();
}

// Returns the name and the message of the error that the call throws, or "" if it returns.
std::string failure_of(const std::function<void()> &call) {
    try {
        call();
    } catch (const ticketing::Error &error) {
        return std::string(error.name()) + ": " + error.what();
    }
    return "";
}

TEST_F(BrokerTest, TheEndOfTheLeaseReachesTheProgram) {
    EXPECT_EQ(broker_.with_lock("k", times, [](ticketing::Ticket &) { return 7; }), 7);
    ticketing::Ticket ticket = broker_.acquire("k", short_lease);
    std::promise<void> stopped;
    const std::stop_callback on_stop(ticket.lease_token(), [&] { stopped.set_value(); });
    stopped.get_future().wait();
    const std::string message = failure_of([&] { ticket.check_lease(); });
    EXPECT_TRUE(message.starts_with("LeaseEnded: the lease ended before the work did, so another client may have held "
                                    "the key \"k\"; if the work needs more time"))
        << message;
}

TEST_F(BrokerTest, ABlockWhoseReleaseProvesTheLossNamesTheLock) {
    server().release_answer = 'N';
    std::uint64_t token = 0;
    const auto work = [&](ticketing::Ticket &ticket) { return token = ticket.token(); };

    const std::string message = failure_of([&] { broker_.with_long_wait({"b\x1b", "a"}, times, {}, work); });
    EXPECT_EQ(message, R"(LeaseEnded: the lock on "a", "b\u001b" (fencing token )" + std::to_string(token) +
                           ") ended before the work did, so another client may have held the key; "
                           "an operator freed it or the server lost it in a restart, so check the server's log");
}

TEST_F(BrokerTest, ABlockInACallbackWaitsForItsRelease) {
    server().release_answer = 'N';
    const auto failure = std::make_shared<std::promise<std::string>>();

    broker_.acquire_async({"outer"}, times, [this, failure](ticketing_status, auto) {
        failure->set_value(failure_of([&] { broker_.with_lock("k", times, [](ticketing::Ticket &) {}); }));
    });

    EXPECT_TRUE(failure->get_future().get().starts_with("LeaseEnded: the lock on \"k\""));
}

TEST_F(BrokerTest, OnlyTheAnswerToTheBlocksOwnReleaseFailsIt) {
    const auto failure_with = [&](const auto &work) {
        return failure_of([&] { broker_.with_lock("k", times, work); });
    };

    server().release_answer = 'N';
    EXPECT_EQ(failure_with([](auto &ticket) {
                  EXPECT_EQ(ticket.release(), ticketing::ReleaseOutcome::not_held);
                  EXPECT_THROW(ticket.check_lease(), ticketing::LeaseEnded);
              }),
              "");
    EXPECT_EQ(failure_with([](auto &ticket) { ticket.release_async([](auto) {}); }), "");
    EXPECT_EQ(failure_with([](auto &ticket) { const ticketing::Ticket owner = std::move(ticket); }),
              "InvalidInput: this ticket was moved from");

    server().release_answer = 'E';
    EXPECT_EQ(failure_with([](auto &) {}), "");
    EXPECT_EQ(failure_with([&](auto &) { broker_.close(); }), "");
}

TEST_F(BrokerTest, WorkMayReleaseItsLockBeforeTheLeaseEnds) {
    EXPECT_NO_THROW(broker_.with_lock("k", short_lease, [&](ticketing::Ticket &ticket) {
        EXPECT_EQ(ticket.release(), ticketing::ReleaseOutcome::released);
        // The other lease begins later, so it ends later too.
        ticketing::Ticket other = broker_.acquire("l", short_lease);
        wait_for_lease_end(other);
    }));
    EXPECT_THROW(broker_.with_lock("k", short_lease,
                                   [](ticketing::Ticket &ticket) {
                                       wait_for_lease_end(ticket);
                                       ticket.release();
                                   }),
                 ticketing::LeaseEnded);
}

TEST_F(BrokerTest, TheListenerGetsEvents) {
    std::vector<std::string> names;
    ticketing::Options options(server().address());
    options.listener([&](const ticketing_event &event) {
        names.emplace_back(ticketing_event_name(event.kind));
        throw std::runtime_error("no metrics today");
    });
    {
        ticketing::Broker broker(std::move(options));
        EXPECT_EQ(broker.acquire("k", times).release(), ticketing::ReleaseOutcome::released);
        // The old broker reports its end to its own listener.
        broker = ticketing::Broker(ticketing::Options(server().address()));
    }
    for (const char *name : {"connected", "acquired", "released", "disconnected"}) {
        EXPECT_EQ(std::count(names.begin(), names.end(), name) > 0, true) << name;
    }
}

// Calls the parent's objects in a child process and destroys them. Returns whether each call was refused.
bool child_calls_are_refused(ticketing::Broker broker, ticketing::Ticket ticket) {
    int refused = 0;
    const auto expect_closed = [&refused](const auto &call) {
        try {
            call();
        } catch (const ticketing::Closed &) {
            ++refused;
        }
    };
    expect_closed([&] { broker.wait_ready(seconds(5)); });
    expect_closed([&] { (void)broker.acquire("k", times); });
    expect_closed([&] { broker.acquire_async({"k"}, times, [](auto, auto) {}); });
    expect_closed([&] { ticket.release(); });
    broker.close();
    return refused == 4 && ticket.token() > 0;
}

TEST_F(BrokerTest, AForkedChildDoesNotAffectTheParentsObjects) {
    ticketing::Ticket ticket = broker_.acquire("k", times);
    const pid_t child = fork();
    if (child == 0) {
        // Ends the child if a call hangs.
        alarm(20);
        _exit(child_calls_are_refused(std::move(broker_), std::move(ticket)) ? 0 : 1);
    }
    int status = -1;
    EXPECT_EQ(waitpid(child, &status, 0), child);
    EXPECT_EQ(status, 0);
    EXPECT_EQ(server().releases, 0);
    EXPECT_EQ(ticket.release(), ticketing::ReleaseOutcome::released);
}

TEST_F(BrokerTest, AChildThatLeavesTheParentsBlockReleasesNothing) {
    pid_t child = -1;
    int status = -1;
    const auto work = [&](ticketing::Ticket &) {
        child = fork();
        if (child == 0) {
            // Ends the child if the block hangs.
            alarm(20);
        } else {
            waitpid(child, &status, 0);
        }
    };

    const std::string failure = failure_of([&] { broker_.with_lock("k", times, work); });
    if (child == 0) {
        _exit(failure.empty() ? 0 : 1);
    }

    EXPECT_EQ(status, 0);
    EXPECT_EQ(failure, "");
    EXPECT_EQ(server().releases, 1);
}

TEST_F(BrokerTest, ALongHoldOutlastsItsLeaseUntilItIsLost) {
    const auto work = [](ticketing::Ticket &ticket) {
        std::this_thread::sleep_for(milliseconds(2200));
        EXPECT_GT(ticket.remaining(), milliseconds(0));
        const auto ended = std::make_shared<std::promise<void>>();
        ticket.on_lease_end([ended] { ended->set_value(); });
        server().restart_answer = 'N';
        EXPECT_EQ(ended->get_future().wait_for(seconds(5)), std::future_status::ready);
    };
    EXPECT_THROW(broker_.with_hold("k", {.lease = seconds(2)}, seconds(60), work), ticketing::LeaseEnded);
}

TEST_F(BrokerTest, ClosingDuringALongHoldTellsTheWork) {
    ticketing::Ticket ticket = broker_.hold("k", times, seconds(60));
    const auto ended = std::make_shared<std::promise<void>>();
    ticket.on_lease_end([ended] { ended->set_value(); });
    broker_.close();
    EXPECT_EQ(ended->get_future().wait_for(seconds(20)), std::future_status::ready);
    EXPECT_THROW(ticket.on_lease_end([] {}), ticketing::Closed);
}

TEST_F(BrokerTest, ARefusedOrInvalidLongHoldThrows) {
    server().restart_answer = 'E';
    EXPECT_THROW((void)broker_.hold_set({"a", "b"}, times, std::chrono::hours(1)), ticketing::HoldRefused);
    for (const int bound : {-1, 0, 29, 2592001}) {
        try {
            (void)broker_.hold("k", times, seconds(bound));
            FAIL() << "accepted " << bound;
        } catch (const ticketing::InvalidInput &failure) {
            EXPECT_STREQ(failure.what(), "hold_max: it must be a whole number of seconds, from the lease to 30 days");
        }
    }
    broker_.close();
    EXPECT_EQ(server().releases, 1);
}

TEST_F(BrokerTest, InsufficientLeaseOnlyBlamesABudgetThatWasSet) {
    // The first renewal of each hold finds that its lease has ended.
    server().restart_answer = 'N';
    const auto message = [&](seconds budget) -> std::string {
        try {
            (void)broker_.hold("k", {times.wait, times.lease, budget}, std::chrono::hours(1));
        } catch (const ticketing::InsufficientLease &failure) {
            return failure.what();
        }
        return "no error";
    };

    EXPECT_EQ(message(seconds(0)), "the lease ran out before this process could use the lock, as after a pause; "
                                   "retry, with a longer lease if this recurs");
    EXPECT_EQ(message(seconds(1)),
              "the lock was granted with too little lease left and is being released; ask for a longer lease");
}

// One more field would break the first line, and an overload the others.
TEST_F(BrokerTest, ReleasedProgramsTakeOptionsApartAndPointToMethods) {
    const auto [wait, lease, budget] = times;
    const auto acquire = &ticketing::Broker::acquire;
    [[maybe_unused]] const auto acquire_set = &ticketing::Broker::acquire_set;
    [[maybe_unused]] const auto acquire_async = &ticketing::Broker::acquire_async;
    EXPECT_EQ((broker_.*acquire)("k", {wait, lease, budget}).release(), ticketing::ReleaseOutcome::released);
}

TEST_F(BrokerTest, ClosedAndUnreachableBrokersThrow) {
    ticketing::Ticket ticket = broker_.acquire("k", times);
    broker_.close();
    EXPECT_THROW((void)broker_.acquire("k", times), ticketing::Closed);
    EXPECT_THROW(ticket.release(), ticketing::Closed);
    ticketing::Broker unreachable(ticketing::Options("127.0.0.1:1"));
    EXPECT_THROW(unreachable.wait_ready(milliseconds(50)), ticketing::NotConnected);
    try {
        (void)unreachable.acquire("k", {seconds(1), seconds(30)});
        FAIL() << "connected without a server";
    } catch (const ticketing::NotConnected &failure) {
        EXPECT_STREQ(failure.what(),
                     "no server could be reached: 127.0.0.1:1: connection refused; check that the server is running");
    }
}

TEST_F(BrokerTest, RefusesAnInvalidClientName) {
    ticketing::Options options(server().address());
    EXPECT_THROW(options.client_name(""), ticketing::InvalidInput);
    EXPECT_THROW(options.client_name(std::string("a\0b", 3)), ticketing::InvalidInput);
}

TEST(Errors, AreRetryableAsTheVectorsSay) {
    std::ifstream file(VECTORS "/inputs/errors.json");
    const std::string cases{std::istreambuf_iterator<char>(file), {}};
    long count = 0;
    for (int kind = TICKETING_ERROR_INVALID_INPUT; kind <= TICKETING_ERROR_HOLD_REFUSED; ++kind) {
        // Neither is an Error in C++.
        if (kind != TICKETING_ERROR_RESOURCES && kind != TICKETING_NOT_HELD) {
            const ticketing::Error error(static_cast<ticketing_status>(kind), "");
            const std::string answer = error.retryable() ? "true" : "false";
            const std::string fields = '"' + std::string(error.name()) + R"(","retryable":)" + answer;
            EXPECT_NE(cases.find(fields), std::string::npos) << fields;
            ++count;
        }
    }
    EXPECT_EQ(count, std::count(cases.begin(), cases.end(), '{'));
}

} // namespace
