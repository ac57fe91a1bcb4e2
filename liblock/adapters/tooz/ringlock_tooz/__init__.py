"""The tooz driver for URLs that start with ringlock://. It offers locks, but no groups."""

from .driver import RinglockDriver
from .lock import RinglockLock

__all__ = ["RinglockDriver", "RinglockLock"]
