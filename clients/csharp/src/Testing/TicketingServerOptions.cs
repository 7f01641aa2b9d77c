using System;

namespace Ticketing.Testing
{
    /// <summary>The settings of a <see cref="TicketingServer"/>.</summary>
    public sealed class TicketingServerOptions
    {
        /// <summary>The path of the program; by default the <c>ticketing-server</c> on the <c>PATH</c>.</summary>
        public string Program { get; set; } = "ticketing-server";

        /// <summary>The number of nodes: 1 for a single server, which is the default, or 3 or 5 for a cluster.</summary>
        public int Nodes { get; set; } = 1;

        /// <summary>Whether the server uses TLS, with a newly generated CA that its URL refers to. The default is false.</summary>
        public bool Tls { get; set; }

        /// <summary>Whether the server allows long holds (<see cref="AcquireOptions.WithHoldMax"/>). The default is false.</summary>
        public bool LongHolds { get; set; }

        internal string Arguments() =>
            Nodes == 1 || Nodes == 3 || Nodes == 5
                ? $"dev --stop-with-input --nodes {Nodes}" + (Tls ? " --tls" : "") + (LongHolds ? " --long-holds" : "")
                : throw new ArgumentException($"{Nodes} nodes: expected 1 for a single server, or 3 or 5 for a cluster");
    }
}
