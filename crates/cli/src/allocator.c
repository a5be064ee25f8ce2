/*
 * jemalloc, which comes with RocksDB, reads this at the start; MALLOC_CONF overrides it. Rust could export it only as unsafe code.
 *
 * Buffers move between threads, and each arena would keep freed ones that the others cannot use.
 */
const char *malloc_conf = "narenas:1";
