using System;
using Microsoft.Extensions.Options;
using Ticketing;

namespace Microsoft.Extensions.DependencyInjection
{
    /// <summary>Adds the client to the services of a program.</summary>
    public static class TicketingServiceCollectionExtensions
    {
        /// <summary>
        /// Adds one <see cref="Broker"/> for the whole program, also as <see cref="IBroker"/>. It connects when it is first asked
        /// for, and closes with the host.
        /// </summary>
        /// <param name="services">The services of the program.</param>
        /// <param name="configure">Sets the broker's options.</param>
        /// <returns>The same services.</returns>
        public static IServiceCollection AddTicketing(this IServiceCollection services, Action<BrokerOptions> configure) =>
            services
                .Configure(configure)
                .AddSingleton(provider => Broker.Connect(provider.GetRequiredService<IOptions<BrokerOptions>>().Value))
                .AddSingleton<IBroker>(provider => provider.GetRequiredService<Broker>());

        /// <summary>Adds the broker for <c>TICKETING_URL</c>, as <see cref="BrokerOptions.WithEnvironment"/> describes it.</summary>
        /// <param name="services">The services of the program.</param>
        /// <returns>The same services.</returns>
        public static IServiceCollection AddTicketing(this IServiceCollection services) =>
            services.AddTicketing(options => options.WithEnvironment());
    }
}
