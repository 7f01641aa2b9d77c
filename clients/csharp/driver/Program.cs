using System;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.Globalization;
using System.Linq;
using System.Text;
using System.Threading;
using System.Threading.Tasks;

namespace Ticketing.Conformance
{
    /// <summary>
    /// The conformance driver. It makes the public API available on standard input and output. Contract:
    /// conformance/DRIVER.md.
    /// </summary>
    internal static class Program
    {
        private static readonly Dictionary<string, string[]> Known = new Dictionary<string, string[]>
        {
            ["open"] = new[] { "url", "addrs", "mode", "fingerprint", "token", "tls", "server_name", "name", "pending", "events", "explain" },
            ["ready"] = new[] { "broker", "timeout_ms", "explain" },
            ["acquire"] = new[] { "broker", "key", "wait_ms", "wait_max_ms", "lease", "budget_ms", "hold_max", "drop", "explain" },
            ["acquire-set"] = new[] { "broker", "keys", "wait_ms", "wait_max_ms", "lease", "budget_ms", "hold_max", "explain" },
            ["block"] = new[] { "broker", "key", "wait_ms", "lease", "work_ms", "hold_max", "fail", "form", "explain" },
            ["cancel"] = new[] { "target" },
            ["release"] = new[] { "ticket", "explain" },
            ["lease-end"] = new[] { "ticket" },
            ["remaining"] = new[] { "ticket" },
            ["events"] = new[] { "broker" },
            ["drop"] = new[] { "ticket" },
            ["close"] = new[] { "broker" },
            ["pairs"] = new[] { "broker", "key", "callers", "count", "shared" },
        };

        private static readonly UTF8Encoding Strict = new UTF8Encoding(false, true);
        private static readonly ConcurrentDictionary<string, Broker> Brokers = new ConcurrentDictionary<string, Broker>();
        private static readonly ConcurrentDictionary<string, EventCounts> Listeners =
            new ConcurrentDictionary<string, EventCounts>();

        private static readonly ConcurrentDictionary<string, Ticket> Tickets = new ConcurrentDictionary<string, Ticket>();
        private static readonly ConcurrentDictionary<string, CancellationTokenSource> Cancels =
            new ConcurrentDictionary<string, CancellationTokenSource>();

        private static readonly object Output = new object();

        private static async Task Main()
        {
            // Commands run concurrently from the start. The thread pool would grow too slowly.
            ThreadPool.SetMinThreads(64, 64);
            for (string? line = Console.ReadLine(); line != null; line = Console.ReadLine())
            {
                string[] words = line.Split(' ');
                _ = Answer(words[0], words[1], words.Skip(2).ToArray());
            }

            await Task.WhenAll(Brokers.Values.Select(broker => broker.CloseAsync()));
        }

        private static async Task Answer(string verb, string tag, string[] words)
        {
            string Explanation(Exception failure) =>
                words.Contains("explain=yes")
                    ? " message=" + Convert.ToHexStringLower(Encoding.UTF8.GetBytes(failure.Message))
                    : "";

            string outcome;
            try
            {
                Dictionary<string, string> options = words.ToDictionary(
                    word => word.Substring(0, word.IndexOf('=')), word => word.Substring(word.IndexOf('=') + 1));
                if (!Known.TryGetValue(verb, out string[]? names) || options.Keys.Except(names).Any())
                {
                    throw new BadCommand();
                }

                outcome = await Run(verb, tag, options);
            }
            catch (RejectedException rejected)
            {
                outcome = "error Rejected " + rejected.RejectionCode + Explanation(rejected);
            }
            catch (TicketingException failure)
            {
                outcome = "error " + failure.Code + Explanation(failure);
            }
            catch (OperationCanceledException cancelled)
            {
                outcome = "error Cancelled" + Explanation(cancelled);
            }
            catch (WorkFailed)
            {
                outcome = "failed";
            }
            catch (BadCommand)
            {
                outcome = "error BadCommand";
            }

            lock (Output)
            {
                Console.Out.Write(tag + " " + outcome + "\n");
                Console.Out.Flush();
            }
        }

        private static async Task<string> Run(string verb, string tag, Dictionary<string, string> options)
        {
            switch (verb)
            {
                case "open" when options.TryGetValue("url", out string? url):
                    Brokers[tag] = Broker.FromUrl(url);
                    return "ok";
                case "open":
                    BrokerOptions settings = BrokerOptionsOf(options);
                    if (options.TryGetValue("events", out string? events) && events == "yes")
                    {
                        settings.Listener = Listeners[tag] = new EventCounts();
                    }

                    Brokers[tag] = Broker.Connect(settings);
                    return "ok";
                case "ready":
                    await Find(Brokers, options["broker"]).ReadyAsync(Milliseconds(options["timeout_ms"]));
                    return "ok";
                case "acquire":
                case "acquire-set":
                    return await Acquire(tag, options);
                case "block":
                    return await Block(options);
                case "cancel":
                    Find(Cancels, options["target"]).Cancel();
                    return "ok";
                case "release":
                    ReleaseOutcome outcome = await Find(Tickets, options["ticket"]).ReleaseAsync();
                    return outcome == ReleaseOutcome.Released ? "released" : "not-held";
                case "lease-end":
                    var ended = new TaskCompletionSource();
                    using (Find(Tickets, options["ticket"]).LeaseEnd.Register(() => ended.SetResult()))
                    {
                        await ended.Task;
                    }

                    return "ended";
                case "remaining":
                    return $"remaining ms={(long)Find(Tickets, options["ticket"]).Remaining.TotalMilliseconds}";
                case "events":
                    return Find(Listeners, options["broker"]).ToString();
                case "drop":
                    Find(Tickets, options["ticket"]).Abandon();
                    return "ok";
                case "close":
                    await Find(Brokers, options["broker"]).CloseAsync();
                    return "ok";
                case "pairs":
                    return await Pairs(options);
                default:
                    throw new BadCommand();
            }
        }

        private static async Task<string> Block(Dictionary<string, string> options)
        {
            Broker broker = Find(Brokers, options["broker"]);
            async Task Work()
            {
                await Task.Delay(Milliseconds(options["work_ms"]));
                if (options.GetValueOrDefault("fail") == "yes")
                {
                    throw new WorkFailed();
                }
            }

            if (options.GetValueOrDefault("form") == "dispose")
            {
                await using Ticket ticket = await broker.AcquireAsync(Key(options["key"]), AcquireOptionsOf(options));
                await Work();
            }
            else
            {
                await broker.WithLockAsync(Key(options["key"]), AcquireOptionsOf(options), _ => Work());
            }

            return "ok";
        }

        private static AcquireOptions AcquireOptionsOf(Dictionary<string, string> options)
        {
            TimeSpan budget = options.TryGetValue("budget_ms", out string? ms) ? Milliseconds(ms) : TimeSpan.Zero;
            TimeSpan lease = TimeSpan.FromSeconds(long.Parse(options["lease"], CultureInfo.InvariantCulture));
            var times = new AcquireOptions(Milliseconds(options["wait_ms"]), lease, budget);
            if (options.TryGetValue("wait_max_ms", out string? waitMax))
            {
                times = times.WithWaitMax(Milliseconds(waitMax));
            }

            if (options.TryGetValue("hold_max", out string? holdMax))
            {
                times = times.WithHoldMax(TimeSpan.FromSeconds(long.Parse(holdMax, CultureInfo.InvariantCulture)));
            }

            return times;
        }

        private static async Task<string> Acquire(string tag, Dictionary<string, string> options)
        {
            Broker broker = Find(Brokers, options["broker"]);
            AcquireOptions times = AcquireOptionsOf(options);
            if (options.TryGetValue("drop", out string? dropped))
            {
                Find(Tickets, dropped).Abandon();
            }

            using var cancel = new CancellationTokenSource();
            Cancels[tag] = cancel;
            try
            {
                Ticket ticket = options.TryGetValue("key", out string? key)
                    ? await broker.AcquireAsync(Key(key), times, cancel.Token)
                    : await broker.AcquireSetAsync(Keys(options["keys"]), times, cancel.Token);
                Tickets[tag] = ticket;
                return $"granted token={ticket.Token} remaining_ms={(long)ticket.Remaining.TotalMilliseconds}";
            }
            finally
            {
                Cancels.TryRemove(tag, out _);
            }
        }

        private static async Task<string> Pairs(Dictionary<string, string> options)
        {
            Broker broker = Find(Brokers, options["broker"]);
            string prefix = Key(options["key"]);
            int callers = int.Parse(options["callers"], CultureInfo.InvariantCulture);
            int count = int.Parse(options["count"], CultureInfo.InvariantCulture);
            int left = count;
            int failed = 0;
            var times = new AcquireOptions(TimeSpan.FromSeconds(5), TimeSpan.FromSeconds(30));
            bool isShared = options.ContainsKey("shared");
            var waits = new long[isShared ? count : 0];
            var watch = System.Diagnostics.Stopwatch.StartNew();
            await Task.WhenAll(Enumerable.Range(0, callers).Select(caller => Task.Run(async () =>
            {
                string key = prefix + (isShared ? 0 : caller);
                int pair;
                while ((pair = Interlocked.Decrement(ref left)) >= 0)
                {
                    try
                    {
                        TimeSpan asked = watch.Elapsed;
                        Ticket ticket = await broker.AcquireAsync(key, times);
                        if (isShared)
                        {
                            waits[pair] = (watch.Elapsed - asked).Ticks * 100;
                        }
                        if (await ticket.ReleaseAsync() != ReleaseOutcome.Released)
                        {
                            Interlocked.Increment(ref failed);
                        }
                    }
                    catch (TicketingException)
                    {
                        Interlocked.Increment(ref failed);
                    }
                }
            })));
            return $"pairs count={count} failed={failed} nanoseconds={watch.Elapsed.Ticks * 100} waits={string.Join(",", waits)}";
        }

        private static BrokerOptions BrokerOptionsOf(Dictionary<string, string> options)
        {
            var result = new BrokerOptions(Unescaped(options["addrs"]).Split(','));
            switch (options["mode"])
            {
                case "single":
                    break;
                case "cluster":
                    result.Fingerprint = options.TryGetValue("fingerprint", out string? fingerprint) ? Unescaped(fingerprint) : "";
                    break;
                default:
                    throw new BadCommand();
            }

            if (options.TryGetValue("token", out string? token))
            {
                result.Token = Bytes(token);
            }

            if (options.TryGetValue("name", out string? clientName))
            {
                result.ClientName = Key(clientName);
            }

            if (options.TryGetValue("pending", out string? pending))
            {
                result.PendingCountMax = int.Parse(pending, CultureInfo.InvariantCulture);
            }

            result.Tls = Tls(options.TryGetValue("tls", out string? tls) ? tls : "off");
            if (result.Tls != null && options.TryGetValue("server_name", out string? name))
            {
                result.Tls = result.Tls.WithServerName(name);
            }

            return result;
        }

        private static string Unescaped(string text) => text.Replace("%20", " ").Replace("%09", "\t");

        private static TlsOptions? Tls(string option) => option switch
        {
            "off" => null,
            "system" => TlsOptions.SystemRoots(),
            "insecure" => TlsOptions.Insecure(),
            _ when option.StartsWith("ca:", StringComparison.Ordinal) => TlsOptions.CaFile(option.Substring(3)),
            _ => throw new BadCommand(),
        };

        private static IEnumerable<string> Keys(string hexes) =>
            hexes.Length == 0 ? Array.Empty<string>() : hexes.Split(',').Select(Key).ToArray();

        /// <summary>Decodes a key. Invalid UTF-8 becomes a string that the API refuses too.</summary>
        private static string Key(string hex)
        {
            try
            {
                return Strict.GetString(Bytes(hex));
            }
            catch (DecoderFallbackException)
            {
                // A lone surrogate is as invalid as the bytes.
                return "\ud800";
            }
        }

        private static byte[] Bytes(string hex) => hex == "-" ? [] : Convert.FromHexString(hex);

        private static TimeSpan Milliseconds(string text) =>
            TimeSpan.FromMilliseconds(long.Parse(text, CultureInfo.InvariantCulture));

        private static T Find<T>(ConcurrentDictionary<string, T> map, string tag) =>
            map.TryGetValue(tag, out T? found) ? found : throw new BadCommand();

        private sealed class BadCommand : Exception;

        private sealed class WorkFailed : Exception;
    }
}
