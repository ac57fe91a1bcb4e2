"""The parts of ./tests/run: the report of skipped cases, and the long run."""
