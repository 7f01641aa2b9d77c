// A real server for the tests of your own code. It needs the program ticketing-server.
#ifndef TICKETING_TESTING_HPP
#define TICKETING_TESTING_HPP

#include <list>
#include <memory>
#include <stdexcept>
#include <string>

#include <ticketing/testing.h>
#include <ticketing/ticketing.hpp>

namespace ticketing {

// The settings of a TestServer: by default a single server without TLS.
class TestServerOptions {
  public:
    // Sets the server program. The default is ticketing-server on the PATH.
    TestServerOptions &program(std::string path) {
        program_ = std::move(path);
        return *this;
    }
    // Sets the number of nodes: 1 for a single server, which is the default, or 3 or 5 for a cluster.
    TestServerOptions &nodes(unsigned count) {
        node_count_ = count;
        return *this;
    }
    // Turns on TLS, with a newly generated CA that the server's URL refers to.
    TestServerOptions &tls() {
        flags_ |= TICKETING_TEST_TLS;
        return *this;
    }
    // Makes the server allow long holds, such as those of Broker::hold.
    TestServerOptions &long_holds() {
        flags_ |= TICKETING_TEST_LONG_HOLDS;
        return *this;
    }

  private:
    friend class TestServer;

    std::string program_ = "ticketing-server";
    unsigned node_count_ = 1;
    unsigned flags_ = 0;
};

// Runs `ticketing-server dev` on free loopback ports. The destructor closes the server's brokers and stops the server,
// which also stops if the test process exits. Not thread-safe.
class TestServer {
  public:
    // Starts the server and waits until it grants locks. Throws std::runtime_error, with the server's standard error,
    // if the server cannot be run, exits, or isn't ready within 30 s.
    explicit TestServer(const TestServerOptions &options) {
        char error[error_size];
        handle_.reset(ticketing_test_server_start(options.program_.c_str(), options.node_count_, options.flags_, error,
                                                  sizeof error));
        if (!handle_) {
            throw std::runtime_error(error);
        }
    }
    TestServer() : TestServer(TestServerOptions()) {}
    TestServer(const TestServer &) = delete;
    TestServer &operator=(const TestServer &) = delete;

    // The server's URL. Pass it to Options::from_url, or to another process as TICKETING_URL.
    std::string url() const { return ticketing_test_server_url(handle_.get()); }
    // Returns a new broker, which lives as long as the server.
    Broker &broker() { return brokers_.emplace_back(Options::from_url(url())); }

  private:
    // The size of the error buffer in bytes, which fits a message and the beginning of the server's log.
    static constexpr std::size_t error_size = 8192;

    struct Stop {
        void operator()(ticketing_test_server *server) const noexcept { ticketing_test_server_stop(server); }
    };

    std::unique_ptr<ticketing_test_server, Stop> handle_;
    // Declared after handle_, so that the brokers are closed before the server stops.
    std::list<Broker> brokers_;
};

} // namespace ticketing

#endif
