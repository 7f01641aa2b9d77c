// Stand-ins for Reactor's classes, which the client recognises by name.
package reactor.core.publisher

open class Mono

open class Flux

/** An ordinary value from Reactor's package. */
class Signal
