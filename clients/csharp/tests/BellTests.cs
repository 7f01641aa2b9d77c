using System;
using System.Threading.Tasks;
using NUnit.Framework;

namespace Ticketing.Tests
{
    /// <summary>Tests of the bell that every call waits for.</summary>
    [TestFixture]
    public sealed class BellTests
    {
        private static readonly TimeSpan Hour = TimeSpan.FromHours(1);

        [Test]
        public async Task AWaitEndsWithARingOrAfterItsTime()
        {
            using var bell = new Bell();
            Task wait = bell.Wait(Hour).AsTask();
            using var other = new Bell();
            await other.Wait(TimeSpan.FromMilliseconds(20));
            Assert.That(wait.IsCompleted, Is.False);
            bell.Ring();
            await wait;
        }

        [Test]
        public void ARingBetweenTwoWaitsEndsOnlyTheNext()
        {
            using var bell = new Bell();
            bell.Ring();
            bell.Ring();
            Assert.That(bell.Wait().IsCompleted);
            Assert.That(bell.Wait().IsCompleted, Is.False);
        }
    }
}
