"""Benchmarks over real TCP between Linux network namespaces. See bench/README.md."""
