"""The public API: the blocking and the asyncio broker, and their tickets."""
