// Tests the helper for users' tests, and the constructors for a URL and the environment. ticketing-server is on the
// PATH. The tests of the C library cover the rules for URLs.

#include <sys/wait.h>

#include <atomic>
#include <cstdlib>
#include <filesystem>
#include <future>
#include <optional>
#include <thread>

#include <gtest/gtest.h>

#include <ticketing/testing.hpp>

namespace {

using namespace std::chrono_literals;

template <typename Error, typename Call> std::string message_of(Call call) {
    try {
        call();
    } catch (const Error &error) {
        return error.what();
    }
    return "no error";
}

TEST(Orders, AHeldOrderIsNotGrantedAgain) {
    ticketing::TestServer server;
    ticketing::Broker &broker = server.broker();
    const ticketing::Ticket ticket = broker.acquire("order-1234", {0s, 30s});
    EXPECT_THROW((void)broker.acquire("order-1234", {0s, 30s}), ticketing::Timeout);
}

TEST(Dev, TheSameProgramWorksWithOneServerAndWithATlsCluster) {
    for (const bool is_cluster : {false, true}) {
        ticketing::TestServerOptions options;
        ticketing::TestServer server((is_cluster ? options.nodes(3).tls() : options).long_holds());
        EXPECT_EQ(server.url().starts_with("ticketings://"), is_cluster);
        setenv("TICKETING_URL", server.url().c_str(), 1);

        ticketing::Broker broker = ticketing::Broker::from_env();
        const ticketing::Ticket ticket = broker.acquire("order-1234", {5s, 30s});
        EXPECT_GT(ticket.token(), 0U);

        EXPECT_EQ(server.broker().hold("a", {5s, 30s}, 1h).release(), ticketing::ReleaseOutcome::released);
    }
    unsetenv("TICKETING_URL");
    EXPECT_EQ(waitpid(-1, nullptr, WNOHANG), -1) << "a server is left";
}

TEST(Dev, OptionsFromAUrlTakeOtherOptions) {
    const ticketing::TestServer server;
    std::atomic<int> count{0};
    ticketing::Broker broker(ticketing::Options::from_url(server.url()).listener([&](const ticketing_event &event) {
        count += event.kind == TICKETING_EVENT_ACQUIRED;
    }));
    EXPECT_EQ(broker.acquire("k", {5s, 30s}).release(), ticketing::ReleaseOutcome::released);
    broker.close();
    EXPECT_EQ(count, 1);
}

TEST(Dev, ALongWaitReplacesTheWaitInEveryForm) {
    std::promise<ticketing_status> outcome;
    ticketing::TestServer server;
    ticketing::Broker &broker = server.broker();
    ticketing::Ticket holder = broker.long_wait({"k"}, {0s, 200s}, {168h});
    broker.long_wait_async({"k"}, {0s, 30s}, {168h}, [&](ticketing_status status, auto) { outcome.set_value(status); });
    // The wait would outlast the holder's lease.
    EXPECT_THROW((void)broker.long_wait({"k"}, {255s, 30s}, {0s}), ticketing::Timeout);
    holder.release();
    EXPECT_EQ(outcome.get_future().get(), TICKETING_OK);
    const auto count_keys = [](ticketing::Ticket &ticket) { return ticket.keys().size(); };
    EXPECT_EQ(broker.with_long_wait({"k", "l"}, {0s, 30s}, {1h}, count_keys), 2U);
    EXPECT_THROW(broker.with_long_wait({"k"}, {0s, 30s}, {1h, 1h}, count_keys), ticketing::HoldRefused);
}

TEST(Dev, ErrorsNameTheKeysAndTheOptions) {
    const ticketing::TestServer server;
    ticketing::Broker broker(ticketing::Options::from_url(server.url()).pending_max(1));
    const ticketing::Ticket holder = broker.acquire("a\x1b", {30s, 200s});
    const auto message = [&](const std::vector<std::string_view> &keys, std::chrono::seconds wait,
                             const ticketing::LongWait &bounds) {
        return message_of<ticketing::Error>([&] { (void)broker.long_wait(keys, {wait, 30s}, bounds); });
    };
    const std::string timeout = "timed out waiting for the lock; ticketing-server locks shows who holds the ";
    EXPECT_EQ(message({"a\x1b"}, 0s, {}), timeout + "key \"a\\u001b\"");
    EXPECT_EQ(message({"b", "a\x1b", "b"}, 0s, {}), timeout + "keys \"a\\u001b\", \"b\"");
    EXPECT_EQ(message({"b"}, 256s, {1h}), "wait: it must be 0 to 255 s; to wait longer, pass wait_max to long_wait");
    for (const std::chrono::milliseconds wait_max : {-1ms, 168h + 1ms, std::chrono::milliseconds::max()}) {
        EXPECT_EQ(message({"b"}, 0s, {wait_max}), "wait_max: it must be 0 to 7 days");
    }
    EXPECT_TRUE(message({"b"}, 0s, {1h, 29s}).starts_with("hold_max: "));
    broker.long_wait_async({"a\x1b"}, {0s, 30s}, {1h}, [](ticketing_status, auto) {});
    EXPECT_TRUE(message({"b"}, 0s, {}).ends_with("raise its limit with Options::pending_max"));
}

TEST(Dev, UnauthorizedSaysThatNoTokenWasGiven) {
    const ticketing::TestServer server(ticketing::TestServerOptions().tls());
    const std::string url = server.url();
    ticketing::Broker broker = ticketing::Broker::from_url("ticketings://" + url.substr(url.find('@') + 1));

    const std::string message = message_of<ticketing::Unauthorized>([&] { (void)broker.acquire("k", {5s, 30s}); });
    EXPECT_TRUE(message.ends_with(
        ": the server needs a token, and none was given; put it in the URL, as in ticketing://TOKEN@HOST"))
        << message;
}

// Waits up to 20 s for a long hold to end, and returns the message of its LeaseEnded.
std::string message_at_end_of(const ticketing::Ticket &ticket) {
    return message_of<ticketing::LeaseEnded>([&] {
        for (auto waited = 0ms; waited < 20s; waited += 10ms) {
            ticket.check_lease();
            std::this_thread::sleep_for(10ms);
        }
    });
}

TEST(Dev, AHoldThatAnOperatorFreedNamesThatCause) {
    ticketing::TestServer server(ticketing::TestServerOptions().tls().long_holds());
    const ticketing::Ticket ticket = server.broker().hold("k", {20s, 3s}, 1h);

    // A test server keeps its admin socket beside its CA file, whose path ends the URL.
    const std::filesystem::path ca_file = server.url().substr(server.url().rfind('=') + 1);
    const std::string command = "ticketing-server release k --token " + std::to_string(ticket.token()) +
                                " --admin-socket '" + (ca_file.parent_path() / "admin-0").string() + "'";
    ASSERT_EQ(std::system(command.c_str()), 0);

    const std::string message = message_at_end_of(ticket);
    EXPECT_NE(message.find("an operator freed it"), std::string::npos) << message;
}

TEST(Dev, AHoldWhoseRenewalsFailedNamesThatCause) {
    std::optional<ticketing::TestServer> server(std::in_place, ticketing::TestServerOptions().long_holds());
    ticketing::Broker broker = ticketing::Broker::from_url(server->url());
    const ticketing::Ticket ticket = broker.hold("k", {20s, 3s}, 1h);

    server.reset();
    const std::string message = message_at_end_of(ticket);
    EXPECT_NE(message.find("a renewal failed"), std::string::npos) << message;

    // Closing first saves the wait for a release that no server would answer.
    broker.close();
}

TEST(Dev, AMissingOrFailingProgramIsExplained) {
    const auto start = [](const ticketing::TestServerOptions &options) {
        return message_of<std::runtime_error>([&] { const ticketing::TestServer server(options); });
    };
    EXPECT_NE(start(ticketing::TestServerOptions().program("/no/such/server")).find("install"), std::string::npos);
    EXPECT_NE(start(ticketing::TestServerOptions().nodes(2)).find("--nodes"), std::string::npos);
}

TEST(Dev, FaultsOfAUrlDoNotShowItsToken) {
    using ticketing::InvalidInput;
    const std::string url = "ticketing://s3cr3t-0123456789@127.0.0.1:1";
    const std::pair<std::string, const char *> faults[] = {
        {message_of<InvalidInput>([&] { const ticketing::Options options(url); }), "from_url"},
        {message_of<InvalidInput>([&] { ticketing::Broker::from_url(url + "/0"); }), "path"},
        {message_of<InvalidInput>([&] { ticketing::Broker::from_url(url + '\0'); }), "control character"},
    };
    for (const auto &[message, remedy] : faults) {
        EXPECT_NE(message.find(remedy), std::string::npos) << message;
        EXPECT_EQ(message.find("s3cr3t"), std::string::npos) << message;
    }
}

} // namespace
