using System;
using System.Collections.Generic;
using System.Collections.ObjectModel;
using System.ComponentModel;
using System.Linq;

namespace Ticketing
{
    /// <summary>
    /// Keeps programs working that were compiled when <see cref="BrokerOptions.Addresses"/> was an
    /// <see cref="IReadOnlyList{T}"/>. Use <see cref="BrokerOptions"/> instead.
    /// </summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public abstract class BrokerOptionsCompatibility
    {
        // One class cannot have two getters that differ only in their type, but the runtime also looks for a method in
        // the base class. These are plain methods: binders and serializers would stumble over a second property.
        private const string Advice = "Only for compiled programs. Use BrokerOptions.Addresses.";

        private protected BrokerOptionsCompatibility()
        {
        }

        private BrokerOptions Options => (BrokerOptions)this;

        /// <summary>Gets <see cref="BrokerOptions.Addresses"/>.</summary>
        /// <returns>The list itself, or a view of it.</returns>
        [Obsolete(Advice)]
        [EditorBrowsable(EditorBrowsableState.Never)]
        public IReadOnlyList<string> get_Addresses() =>
            Options.Addresses as IReadOnlyList<string> ?? new ReadOnlyCollection<string>(Options.Addresses);

        /// <summary>Sets <see cref="BrokerOptions.Addresses"/>.</summary>
        /// <param name="value">The addresses. They are copied unless they are an <see cref="IList{T}"/>.</param>
        [Obsolete(Advice)]
        [EditorBrowsable(EditorBrowsableState.Never)]
        public void set_Addresses(IReadOnlyList<string> value) =>
            Options.Addresses = value as IList<string> ?? value.ToList();
    }
}
