"""The broker's logic. It does no I/O, so that both backends can share it.

From the top: the engine starts the calls (acquire, release, renewal, withdrawal). The router gives
each request to a connection, which reconnects to one address. A session is one established socket.
"""
