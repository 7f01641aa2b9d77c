// Makes the public API available on standard input and output, for the conformance suite. Contract:
// conformance/DRIVER.md.

#include <array>
#include <atomic>
#include <chrono>
#include <cstdlib>
#include <iostream>
#include <map>
#include <mutex>
#include <set>
#include <sstream>
#include <thread>

#include <ticketing/ticketing.hpp>

namespace {

using Arguments = std::map<std::string, std::string>;
using std::chrono::milliseconds;
using std::chrono::seconds;

struct BadCommand {};
// The own error of a block with fail=yes.
struct BlockFailed {};

const std::map<std::string, std::set<std::string>> known = {
    {"open",
     {"url", "addrs", "mode", "fingerprint", "token", "tls", "server_name", "name", "pending", "events", "explain"}},
    {"ready", {"broker", "timeout_ms", "explain"}},
    {"acquire", {"broker", "key", "wait_ms", "lease", "budget_ms", "hold_max", "wait_max_ms", "drop", "explain"}},
    {"acquire-set", {"broker", "keys", "wait_ms", "lease", "budget_ms", "hold_max", "wait_max_ms", "explain"}},
    {"block", {"broker", "key", "wait_ms", "lease", "work_ms", "hold_max", "fail"}},
    {"cancel", {"target"}},
    {"release", {"ticket"}},
    {"lease-end", {"ticket"}},
    {"remaining", {"ticket"}},
    {"events", {"broker"}},
    {"drop", {"ticket"}},
    {"close", {"broker"}},
    {"pairs", {"broker", "key", "callers", "count", "shared"}},
};

std::mutex output_lock;

void print(const std::string &tag, const std::string &text) {
    const std::lock_guard lock(output_lock);
    std::cout << tag << ' ' << text << '\n' << std::flush;
}

std::string error_text(ticketing_status status) {
    std::string text = std::string("error ") + ticketing_status_name(status);
    const int code = ticketing_rejection_code(status);
    return code == 0 ? text : text + ' ' + std::to_string(code);
}

// The word that explain=yes adds to an error.
std::string explanation(const std::string &message) {
    std::string word = " message=";
    for (const char character : message) {
        const auto byte = static_cast<unsigned char>(character);
        word += {"0123456789abcdef"[byte >> 4], "0123456789abcdef"[byte & 15]};
    }
    return word;
}

// Objects by their tags.
template <typename T> class Registry {
  public:
    void put(const std::string &tag, std::shared_ptr<T> thing) {
        const std::lock_guard lock(lock_);
        things_[tag] = std::move(thing);
    }

    std::shared_ptr<T> find(const std::string &tag) {
        const std::lock_guard lock(lock_);
        const auto found = things_.find(tag);
        if (found == things_.end()) {
            throw BadCommand();
        }
        return found->second;
    }

    void remove(const std::string &tag) {
        std::shared_ptr<T> last;
        const std::lock_guard lock(lock_);
        things_[tag].swap(last);
        things_.erase(tag);
    }

    void clear() {
        std::map<std::string, std::shared_ptr<T>> all;
        {
            const std::lock_guard lock(lock_);
            all.swap(things_);
        }
    }

  private:
    std::mutex lock_;
    std::map<std::string, std::shared_ptr<T>> things_;
};

Registry<ticketing::Broker> brokers;
Registry<ticketing::Ticket> tickets;
Registry<ticketing::Operation> operations;

// How often a broker has reported each kind of event.
using EventCounts = std::array<std::atomic<unsigned>, 5>;
Registry<EventCounts> events;

std::vector<std::string> split(const std::string &text, char separator) {
    std::vector<std::string> parts;
    std::istringstream in(text);
    for (std::string part; std::getline(in, part, separator);) {
        parts.push_back(part);
    }
    return parts;
}

std::string unhex(const std::string &hex) {
    std::string bytes;
    for (std::size_t at = 0; hex != "-" && at + 1 < hex.size(); at += 2) {
        bytes.push_back(static_cast<char>(std::stoi(hex.substr(at, 2), nullptr, 16)));
    }
    return bytes;
}

// Replaces %20 by a space and %09 by a tab.
std::string unescape(std::string text) {
    for (std::size_t at = 0; at < text.size(); ++at) {
        if (text.compare(at, 3, "%20") == 0 || text.compare(at, 3, "%09") == 0) {
            text.replace(at, 3, unhex(text.substr(at + 1, 2)));
        }
    }
    return text;
}

ticketing::Options servers_of(const Arguments &arguments) {
    if (arguments.contains("url")) {
        return ticketing::Options::from_url(arguments.at("url"));
    }
    ticketing::Options options(split(unescape(arguments.at("addrs")), ','));
    if (arguments.at("mode") == "cluster") {
        options.fingerprint(arguments.count("fingerprint") ? arguments.at("fingerprint") : "");
    } else if (arguments.at("mode") != "single") {
        throw BadCommand();
    }
    return options;
}

ticketing::Options options_of(const Arguments &arguments) {
    ticketing::Options options = servers_of(arguments);
    if (arguments.count("token")) {
        options.token(unhex(arguments.at("token")));
    }
    if (arguments.count("name")) {
        options.client_name(unhex(arguments.at("name")));
    }
    if (arguments.count("pending")) {
        options.pending_max(static_cast<unsigned>(std::stoul(arguments.at("pending"))));
    }
    if (arguments.count("server_name")) {
        options.server_name(arguments.at("server_name"));
    }
    const std::string tls = arguments.count("tls") ? arguments.at("tls") : "off";
    if (tls == "system") {
        options.tls_system_roots();
    } else if (tls == "insecure") {
        options.tls_insecure();
    } else if (tls.rfind("ca:", 0) == 0) {
        options.tls_ca_file(tls.substr(3));
    } else if (tls != "off") {
        throw BadCommand();
    }
    return options;
}

void open(const std::string &tag, const Arguments &arguments) {
    ticketing::Options options = options_of(arguments);
    if (arguments.count("events")) {
        const auto counts = std::make_shared<EventCounts>();
        events.put(tag, counts);
        options.listener([counts](const ticketing_event &event) { ++counts->at(event.kind); });
    }
    brokers.put(tag, std::make_shared<ticketing::Broker>(options));
    print(tag, "ok");
}

std::string event_text(const EventCounts &counts) {
    std::string text = "events";
    for (std::size_t kind = 0; kind < counts.size(); ++kind) {
        text += std::string(" ") + ticketing_event_name(static_cast<ticketing_event_kind>(kind)) + '=' +
                std::to_string(counts[kind]);
    }
    return text;
}

void drop(const std::string &ticket) {
    tickets.find(ticket);
    tickets.remove(ticket);
}

void acquire(const std::string &tag, const Arguments &arguments) {
    const auto broker = brokers.find(arguments.at("broker"));
    ticketing::AcquireOptions options{
        milliseconds(std::stoll(arguments.at("wait_ms"))), seconds(std::stoll(arguments.at("lease"))),
        milliseconds(arguments.count("budget_ms") ? std::stoll(arguments.at("budget_ms")) : 0)};
    std::vector<std::string> keys;
    if (arguments.count("key")) {
        keys.push_back(unhex(arguments.at("key")));
    } else {
        for (const std::string &hex : split(arguments.at("keys"), ',')) {
            keys.push_back(unhex(hex));
        }
    }
    const std::vector<std::string_view> views(keys.begin(), keys.end());
    auto report = [tag](ticketing_status status, std::unique_ptr<ticketing::Ticket> ticket) {
        if (status != TICKETING_OK) {
            print(tag, error_text(status));
            return;
        }
        const std::string text = "granted token=" + std::to_string(ticket->token()) +
                                 " remaining_ms=" + std::to_string(ticket->remaining().count());
        tickets.put(tag, std::move(ticket));
        print(tag, text);
    };
    const bool is_long_wait = arguments.count("wait_max_ms") != 0;
    ticketing::LongWait bounds{milliseconds(is_long_wait ? std::stoll(arguments.at("wait_max_ms")) : 0)};
    const bool is_long_hold = arguments.count("hold_max") != 0;
    if (is_long_hold) {
        bounds.hold_max = seconds(std::stoll(arguments.at("hold_max")));
    }
    if (arguments.count("drop")) {
        drop(arguments.at("drop"));
    }
    // Only the exceptions of blocking calls have messages.
    if (arguments.count("explain")) {
        ticketing::Ticket ticket = is_long_wait   ? broker->long_wait(views, options, bounds)
                                   : is_long_hold ? broker->hold_set(views, options, bounds.hold_max)
                                                  : broker->acquire_set(views, options);
        report(TICKETING_OK, std::make_unique<ticketing::Ticket>(std::move(ticket)));
        return;
    }
    ticketing::Operation operation = is_long_wait ? broker->long_wait_async(views, options, bounds, std::move(report))
                                     : is_long_hold
                                         ? broker->hold_async(views, options, bounds.hold_max, std::move(report))
                                         : broker->acquire_async(views, options, std::move(report));
    operations.put(tag, std::make_shared<ticketing::Operation>(std::move(operation)));
}

void block(const Arguments &arguments) {
    const auto broker = brokers.find(arguments.at("broker"));
    const std::string key = unhex(arguments.at("key"));
    const ticketing::AcquireOptions options{.wait = milliseconds(std::stoll(arguments.at("wait_ms"))),
                                            .lease = seconds(std::stoll(arguments.at("lease")))};
    const auto work = [&arguments](ticketing::Ticket &) {
        std::this_thread::sleep_for(milliseconds(std::stoll(arguments.at("work_ms"))));
        if (arguments.contains("fail")) {
            throw BlockFailed();
        }
    };

    if (arguments.contains("hold_max")) {
        broker->with_hold(key, options, seconds(std::stoll(arguments.at("hold_max"))), work);
    } else {
        broker->with_lock(key, options, work);
    }
}

void release(const std::string &tag, const Arguments &arguments) {
    tickets.find(arguments.at("ticket"))->release_async([tag](ticketing_status status) {
        print(tag, status == TICKETING_OK         ? "released"
                   : status == TICKETING_NOT_HELD ? "not-held"
                                                  : error_text(status));
    });
}

void await_lease_end(const std::string &tag, const Arguments &arguments) {
    try {
        tickets.find(arguments.at("ticket"))->on_lease_end([tag] { print(tag, "ended"); });
    } catch (const ticketing::Closed &) {
        print(tag, "ended");
    }
}

std::string pairs(const Arguments &arguments) {
    const auto broker = brokers.find(arguments.at("broker"));
    const std::string prefix = unhex(arguments.at("key"));
    const long count = std::stol(arguments.at("count"));
    std::atomic<long> left{count};
    std::atomic<long> failed{0};
    const bool is_shared = arguments.count("shared") != 0;
    std::vector<std::chrono::nanoseconds> waits(is_shared ? static_cast<std::size_t>(count) : 0);
    std::vector<std::thread> callers;
    const auto begin = std::chrono::steady_clock::now();
    for (int caller = 0; caller < std::stoi(arguments.at("callers")); ++caller) {
        callers.emplace_back([&, key = prefix + std::to_string(is_shared ? 0 : caller)] {
            for (long pair = --left; pair >= 0; pair = --left) {
                try {
                    const auto asked = std::chrono::steady_clock::now();
                    auto ticket = broker->acquire(key, {seconds(5), seconds(30)});
                    if (is_shared) {
                        waits[static_cast<std::size_t>(pair)] = std::chrono::steady_clock::now() - asked;
                    }
                    failed += ticket.release() != ticketing::ReleaseOutcome::released;
                } catch (const ticketing::Error &) {
                    ++failed;
                }
            }
        });
    }
    for (std::thread &caller : callers) {
        caller.join();
    }
    const auto time = std::chrono::steady_clock::now() - begin;
    std::string list;
    for (const auto wait : waits) {
        list += (list.empty() ? "" : ",") + std::to_string(wait.count());
    }
    return "pairs count=" + std::to_string(count) + " failed=" + std::to_string(failed) +
           " nanoseconds=" + std::to_string(std::chrono::nanoseconds(time).count()) + " waits=" + list;
}

bool refuses_calls(const std::string &broker) {
    try {
        brokers.find(broker)->wait_ready(milliseconds(0));
        return false;
    } catch (const ticketing::Error &error) {
        return error.kind() == TICKETING_ERROR_CLOSED;
    } catch (const BadCommand &) {
        return true;
    }
}

void run(const std::string &verb, const std::string &tag, const Arguments &arguments) {
    try {
        if (verb == "open") {
            open(tag, arguments);
        } else if (verb == "ready") {
            brokers.find(arguments.at("broker"))->wait_ready(milliseconds(std::stoll(arguments.at("timeout_ms"))));
            print(tag, "ok");
        } else if (verb == "acquire" || verb == "acquire-set") {
            acquire(tag, arguments);
        } else if (verb == "block") {
            block(arguments);
            print(tag, "ok");
        } else if (verb == "cancel") {
            operations.find(arguments.at("target"))->cancel();
            print(tag, "ok");
        } else if (verb == "release") {
            release(tag, arguments);
        } else if (verb == "lease-end") {
            await_lease_end(tag, arguments);
        } else if (verb == "remaining") {
            print(tag, "remaining ms=" + std::to_string(tickets.find(arguments.at("ticket"))->remaining().count()));
        } else if (verb == "events") {
            print(tag, event_text(*events.find(arguments.at("broker"))));
        } else if (verb == "drop") {
            drop(arguments.at("ticket"));
            print(tag, "ok");
        } else if (verb == "close") {
            brokers.find(arguments.at("broker"))->close();
            print(tag, "ok");
        } else {
            print(tag, pairs(arguments));
        }
    } catch (const ticketing::Error &error) {
        const int code = error.rejection_code();
        print(tag, std::string("error ") + error.name() + (code == 0 ? "" : ' ' + std::to_string(code)) +
                       (arguments.count("explain") ? explanation(error.what()) : ""));
    } catch (const BlockFailed &) {
        print(tag, "failed");
    } catch (const BadCommand &) {
        print(tag, "error BadCommand");
    } catch (const std::out_of_range &) {
        print(tag, "error BadCommand");
    }
}

// Runs a blocking command on its own thread.
void start(const std::string &verb, const std::string &tag, const Arguments &arguments) {
    std::thread(run, verb, tag, arguments).detach();
    // Commands after a close find a broker that refuses calls.
    while (verb == "close" && !refuses_calls(arguments.at("broker"))) {
    }
}

bool is_known(const std::string &verb, const Arguments &arguments) {
    const auto names = known.find(verb);
    if (names == known.end()) {
        return false;
    }
    for (const auto &[name, value] : arguments) {
        if (names->second.count(name) == 0) {
            return false;
        }
    }
    return true;
}

} // namespace

int main() {
    for (std::string line; std::getline(std::cin, line);) {
        const std::vector<std::string> words = split(line, ' ');
        Arguments arguments;
        for (std::size_t index = 2; index < words.size(); ++index) {
            const std::size_t equals = words[index].find('=');
            arguments[words[index].substr(0, equals)] = words[index].substr(equals + 1);
        }
        const std::string &verb = words.at(0);
        const std::string &tag = words.at(1);
        if (!is_known(verb, arguments)) {
            print(tag, "error BadCommand");
        } else if (verb == "ready" || verb == "block" || verb == "close" || verb == "pairs" ||
                   (verb != "open" && arguments.count("explain"))) {
            start(verb, tag, arguments);
        } else {
            run(verb, tag, arguments);
        }
    }
    tickets.clear();
    operations.clear();
    brokers.clear();
    std::_Exit(0);
}
