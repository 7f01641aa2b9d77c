using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;

namespace Ticketing
{
    /// <summary>
    /// The acquires that wait for a session or for the end of a pause. They are sent in the order of their calls.
    /// </summary>
    internal sealed class Line
    {
        private readonly Func<Session?> current;
        private readonly object gate = new object();
        private readonly SortedSet<Place> places = new SortedSet<Place>();
        private readonly Alarm alarm;
        private long lastNumber;

        /// <summary>Whether calls wait or are being sent.</summary>
        private volatile bool isOccupied;

        /// <param name="current">Gives the session for acquires, or <c>null</c>.</param>
        internal Line(Func<Session?> current)
        {
            this.current = current;
            alarm = new Alarm(SendDue);
        }

        /// <summary>The session for a new call, or <c>null</c> if the call has to <see cref="Join"/>.</summary>
        internal Session? Bypass => isOccupied ? null : current();

        /// <summary>Numbers a call that begins.</summary>
        internal long NextNumber() => Interlocked.Increment(ref lastNumber);

        /// <summary>Adds a new call behind all others.</summary>
        internal Place Join(long number, Action<Session> send)
        {
            lock (gate)
            {
                return Rejoin(number, places.Count == 0 ? Clock.Now : places.Max.DueAt, send);
            }
        }

        /// <summary>Adds a call that is to be sent again at that time.</summary>
        internal Place Rejoin(long number, TimeSpan dueAt, Action<Session> send)
        {
            var place = new Place(number, dueAt, send);
            lock (gate)
            {
                places.Add(place);
                isOccupied = true;
                Wake();
            }

            return place;
        }

        /// <summary>Holds new calls back for the shortest pause, in which refused ones return to the line.</summary>
        internal void HoldBack() => Rejoin(NextNumber(), Clock.Now + Limits.RetryPauseMin, session => { });

        internal void Leave(Place place)
        {
            lock (gate)
            {
                places.Remove(place);
                isOccupied = places.Count > 0;
            }
        }

        /// <summary>
        /// Sees to it that the next call is sent when it is due. To be called when the session for acquires changes.
        /// </summary>
        internal void Wake()
        {
            lock (gate)
            {
                if (places.Count > 0 && current() != null)
                {
                    alarm.Set(places.Min.DueAt - Clock.Now);
                }
            }
        }

        /// <summary>All calls take one session, because two would not keep their order.</summary>
        private void SendDue()
        {
            lock (gate)
            {
                Session? session = current();
                if (session is null)
                {
                    return;
                }

                TimeSpan now = Clock.Now;
                foreach (Place place in places.TakeWhile(place => place.DueAt <= now).OrderBy(place => place.Number).ToArray())
                {
                    places.Remove(place);
                    place.Send(session);
                }

                isOccupied = places.Count > 0;
                Wake();
            }
        }

        /// <summary>A waiting call.</summary>
        internal sealed class Place : IComparable<Place>
        {
            internal Place(long number, TimeSpan dueAt, Action<Session> send)
            {
                Number = number;
                DueAt = dueAt;
                Send = send;
            }

            internal long Number { get; }

            internal TimeSpan DueAt { get; }

            internal Action<Session> Send { get; }

            public int CompareTo(Place other) => (DueAt, Number).CompareTo((other.DueAt, other.Number));
        }
    }
}
