"""The I/O of a broker: a thread for Broker, and the program's event loop for AsyncBroker.

A backend opens sockets, moves bytes and keeps time for an engine, which makes all decisions.
"""
