// Tests pthread_cancel, which glibc implements by unwinding the stack. The program aborts if the unwinding reaches a
// noexcept function or is swallowed. ticketing-server is on the PATH.

#include <pthread.h>

#include <functional>
#include <thread>

#include <gtest/gtest.h>

#include <ticketing/testing.hpp>

namespace {

using namespace std::chrono_literals;

// The lease outlasts the wait, so a second acquire only succeeds after a release.
constexpr ticketing::AcquireOptions times{30s, 250s};

void request_cancel() { pthread_cancel(pthread_self()); }

// Runs the work on a thread that must end as cancelled. Returns whether the work finished first.
bool finishes(const std::function<void()> &work) {
    bool has_finished = false;

    std::thread([&] {
        work();
        has_finished = true;
        pthread_testcancel();
        ADD_FAILURE() << "the cancellation was lost";
    }).join();

    return has_finished;
}

TEST(Cancel, ACancelledAcquireReleasesTheThreadsOtherLocks) {
    ticketing::TestServer server(ticketing::TestServerOptions().long_holds());
    ticketing::Broker &broker = server.broker();

    EXPECT_FALSE(finishes([&] {
        broker.with_hold("outer", times, 1h, [&](ticketing::Ticket &) {
            request_cancel();
            (void)broker.acquire("inner", times);
        });
    }));

    EXPECT_NO_THROW((void)broker.acquire_set({"outer", "inner"}, times));
}

TEST(Cancel, ACancelledWaitForAConnectionDestroysTheBroker) {
    const ticketing::TestServer server(ticketing::TestServerOptions().tls());
    std::weak_ptr<ticketing::Broker> observer;

    EXPECT_FALSE(finishes([&] {
        const auto broker = std::make_shared<ticketing::Broker>(
            ticketing::Options::from_url(server.url()).server_name("not-in-the-certificate.example"));
        observer = broker;
        request_cancel();
        broker->wait_ready(30s);
    }));

    EXPECT_TRUE(observer.expired());
}

TEST(Cancel, DestructorsFinishAndReleaseTheLock) {
    ticketing::TestServer server;

    EXPECT_TRUE(finishes([&] {
        ticketing::Broker broker = ticketing::Broker::from_url(server.url());
        const ticketing::Ticket ticket = broker.acquire("key", times);
        request_cancel();
    }));

    EXPECT_NO_THROW((void)server.broker().acquire("key", times));
}

TEST(Cancel, NoexceptCallsFinish) {
    EXPECT_TRUE(finishes([] {
        ticketing::TestServer server;
        ticketing::Broker &broker = server.broker();
        const ticketing::Ticket ticket = broker.acquire("key", times);
        ticketing::Operation operation = broker.acquire_async({"key"}, times, [](auto &&...) {});

        request_cancel();
        operation.cancel();
        broker.close();
    }));
}

TEST(Cancel, AListenerDoesNotSwallowTheCancellation) {
    const ticketing::TestServer server;
    ticketing::Broker broker(
        ticketing::Options::from_url(server.url()).listener([](const ticketing_event &) { pthread_testcancel(); }));
    broker.close();

    EXPECT_TRUE(finishes([&] {
        request_cancel();
        EXPECT_THROW(broker.acquire_async({"key"}, times, [](auto &&...) {}), ticketing::Closed);
    }));
}

} // namespace
