"""Pickles of release 0.1.1 and earlier look for Domain in this module."""

from ._config.settings import Domain

__all__ = ["Domain"]
