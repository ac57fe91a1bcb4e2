# Daemons as developers and containers run them.
