"""The package is not installed for its own tests, so pytest cannot find its entry point."""

pytest_plugins = ["ticketing.pytest_plugin", "pytester"]
