"""Configures and runs Ringlock daemons on this machine, for tools, demos, benchmarks and tests.

cluster.Cluster runs a temporary cluster. A program that manages the processes itself combines folder.ClusterFolder with
daemon.Daemon. The package needs only the standard library."""
