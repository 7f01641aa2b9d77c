using System;
using System.IO;
using System.Linq;
using System.Text.Json;
using NUnit.Framework;

namespace Ticketing.Tests
{
    /// <summary>Tests of the errors.</summary>
    [TestFixture]
    public sealed class ErrorTests
    {
        [Test]
        public void RetryableErrorsAreThoseOfTheSharedTable()
        {
            TicketingException[] errors =
            {
                new BusyException(), new ClientCapacityException(), new ClosedException(), new HoldRefusedException(),
                new IndeterminateException(), new InsufficientLeaseException(), new InvalidInputException(""), new LeaseEndedException(),
                new LockTimeoutException(), new NoLeaderException(), new NotConnectedException(""), new RejectedException(1),
                new ReleaseUnconfirmedException(), new UnauthorizedException(),
            };
            Assert.That(errors.Select(error => error.Code), Is.EquivalentTo(Enum.GetValues(typeof(ErrorCode))));

            // A cancelled call throws OperationCanceledException, which a filter on TicketingException never catches.
            var answers = errors.Select(error => (error.Code.ToString(), error.IsRetryable)).Append(("Cancelled", false));
            using JsonDocument table = JsonDocument.Parse(File.ReadAllText(Path.Combine(VectorTests.Folder(), "inputs", "errors.json")));
            Assert.That(
                answers,
                Is.EquivalentTo(table.RootElement.EnumerateArray().Select(one => (one.GetProperty("error").GetString(), one.GetProperty("retryable").GetBoolean()))));
        }
    }
}
