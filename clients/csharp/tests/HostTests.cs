using System;
using System.Collections.Generic;
using System.Linq;
using System.Net.Http;
using System.Threading.Tasks;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.AspNetCore.Hosting.Server.Features;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using NUnit.Framework;

namespace Ticketing.Tests
{
    /// <summary>Tests of the client in an ASP.NET Core program.</summary>
    [TestFixture]
    public sealed class HostTests
    {
        private static readonly AcquireOptions Times = new AcquireOptions(TimeSpan.FromSeconds(5), TimeSpan.FromSeconds(30));

        [Test]
        public async Task AWebProgramSharesABrokerThatClosesWithIt()
        {
            using var server = new ScriptedServer(ScriptedServer.GrantAll());
            server.Start();
            Broker broker;
            using (IHost host = Program(server.Address))
            {
                await host.StartAsync();
                IServerAddressesFeature web = host.Services.GetRequiredService<IServer>().Features.Get<IServerAddressesFeature>()!;
                using var client = new HttpClient();
                Assert.That(await client.GetStringAsync(web.Addresses.Single()), Is.EqualTo("token 1"));
                Assert.That(await client.GetStringAsync(web.Addresses.Single()), Is.EqualTo("token 2"));
                broker = host.Services.GetRequiredService<Broker>();
                await host.StopAsync();
            }

            Assert.That(string.Concat(server.Requests.Select(request => request.Op)), Is.EqualTo("ARAR"));
            Assert.ThrowsAsync<ClosedException>(() => broker.AcquireAsync("k", Times).AsTask());
        }

        private static IHost Program(string address)
        {
            var settings = new Dictionary<string, string?> { ["Ticketing:Addresses:0"] = address };
            return new HostBuilder()
                .ConfigureAppConfiguration(configuration => configuration.AddInMemoryCollection(settings))
                .ConfigureServices((context, services) =>
                    services.AddTicketing(options => context.Configuration.GetSection("Ticketing").Bind(options)))
                .ConfigureWebHost(web => web
                    .UseKestrel()
                    .UseUrls("http://127.0.0.1:0")
                    .Configure(app => app.Run(Answer)))
                .Build();
        }

        private static async Task Answer(HttpContext context)
        {
            IBroker broker = context.RequestServices.GetRequiredService<IBroker>();
            await using ITicket ticket = await broker.AcquireAsync("order-1234", Times, context.RequestAborted);
            await context.Response.WriteAsync("token " + ticket.Token);
        }
    }
}
