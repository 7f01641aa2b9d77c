"""Checks what a program gives to a broker: settings, URLs, variables, files and keys."""
