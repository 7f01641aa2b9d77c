using System;
using Microsoft.Extensions.Options;
using Ticketing;

namespace Microsoft.Extensions.DependencyInjection
{
    /// <summary>Registers a Ticketing broker for dependency injection.</summary>
    public static class TicketingServiceCollectionExtensions
    {
        /// <summary>
        /// Registers one <see cref="Broker"/> as a singleton, which is also available as <see cref="IBroker"/>. The broker starts
        /// connecting when it is first resolved, and closes when the host is disposed.
        /// </summary>
        /// <param name="services">The services of the program.</param>
        /// <param name="configure">Sets the broker's options.</param>
        /// <returns>The same services.</returns>
        public static IServiceCollection AddTicketing(this IServiceCollection services, Action<BrokerOptions> configure) =>
            services
                .Configure(configure)
                .AddSingleton(provider => Broker.Connect(provider.GetRequiredService<IOptions<BrokerOptions>>().Value))
                .AddSingleton<IBroker>(provider => provider.GetRequiredService<Broker>());

        /// <summary>
        /// Registers a singleton <see cref="Broker"/> and <see cref="IBroker"/>, configured by <c>TICKETING_URL</c> and the other
        /// environment variables that <see cref="BrokerOptions.WithEnvironment"/> reads.
        /// </summary>
        /// <param name="services">The services of the program.</param>
        /// <returns>The same services.</returns>
        public static IServiceCollection AddTicketing(this IServiceCollection services) =>
            services.AddTicketing(options => options.WithEnvironment());
    }
}
