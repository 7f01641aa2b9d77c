// .ci/checks/csharp.sh compiles this program with each release of the library, and runs it with today's.
using System;
using System.Collections;
using System.Collections.Generic;
using System.Linq;
using Ticketing;

internal static class CompiledProgram
{
    private static void Main()
    {
        var options = new BrokerOptions("127.0.0.1:1");
        Expect("127.0.0.1:1", options.Addresses.Single());

        var list = new List<string> { "first" };
        options.Addresses = list;
        list[0] = "changed-later";
        Expect("changed-later", options.Addresses[0]);
        ExpectRefusal(options, "changed-later");

#if RELEASE_37c7201
        options.Addresses = new OnlyReadable("only-readable");
        Expect("only-readable", options.Addresses.Single());
        ExpectRefusal(options, "only-readable");
#else
        options = new BrokerOptions();
        options.Addresses.Add("added");
        ExpectRefusal(options, "added");
#endif
        Console.WriteLine("BrokerOptions.Addresses works");
    }

    private static void Expect(string expected, string seen)
    {
        if (!seen.Contains(expected))
        {
            throw new InvalidOperationException($"expected {expected}, seen {seen}");
        }
    }

    // The addresses have no port. So the error shows which one the broker has got.
    private static void ExpectRefusal(BrokerOptions options, string address)
    {
        try
        {
            Broker.Connect(options);
        }
        catch (InvalidInputException error)
        {
            Expect(address, error.Message);
            return;
        }

        throw new InvalidOperationException($"{address} was not refused");
    }

    private sealed class OnlyReadable : IReadOnlyList<string>
    {
        private readonly IReadOnlyList<string> items;

        internal OnlyReadable(params string[] items) => this.items = items;

        public int Count => items.Count;

        public string this[int index] => items[index];

        public IEnumerator<string> GetEnumerator() => items.GetEnumerator();

        IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();
    }
}
