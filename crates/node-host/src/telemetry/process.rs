//! What the process takes of its machine, as Linux tells it. Elsewhere there is nothing to tell.

use std::fs;

use opentelemetry::metrics::Meter;

/// Linux counts CPU time in hundredths of a second, for everybody who asks.
const TICKS_PER_SECOND: f64 = 100.0;

pub(super) fn register(meter: &Meter) {
    meter
        .f64_observable_counter("process.cpu.time")
        .with_unit("s")
        .with_description("CPU time used by the process.")
        .with_callback(|observer| {
            if let Some([user, system]) = cpu_time() {
                observer.observe(user + system, &[]);
            }
        })
        .build();
    meter
        .u64_observable_gauge("process.memory.usage")
        .with_unit("By")
        .with_description("Resident memory of the process.")
        .with_callback(|observer| {
            if let Some(bytes) = memory_bytes() {
                observer.observe(bytes, &[]);
            }
        })
        .build();
    meter
        .u64_observable_gauge("process.unix.file_descriptor.count")
        .with_unit("{file_descriptor}")
        .with_description("Open file descriptors, including sockets.")
        .with_callback(|observer| {
            if let Ok(open) = fs::read_dir("/proc/self/fd") {
                observer.observe(open.count() as u64, &[]);
            }
        })
        .build();
}

/// User and system time in seconds.
pub fn cpu_time() -> Option<[f64; 2]> {
    cpu_seconds(&fs::read_to_string("/proc/self/stat").ok()?)
}

/// Resident memory.
pub fn memory_bytes() -> Option<u64> {
    resident_bytes(&fs::read_to_string("/proc/self/status").ok()?)
}

/// Resident memory without mapped files, which the kernel can evict.
pub fn anonymous_bytes() -> Option<u64> {
    status_bytes(&fs::read_to_string("/proc/self/status").ok()?, "RssAnon:")
}

/// User and system time of `/proc/self/stat`. The program's name, in brackets, may hold anything.
fn cpu_seconds(stat: &str) -> Option<[f64; 2]> {
    let (_, fields) = stat.rsplit_once(')')?;
    let ticks = |place: usize| fields.split_whitespace().nth(place)?.parse::<f64>().ok();
    Some([ticks(11)? / TICKS_PER_SECOND, ticks(12)? / TICKS_PER_SECOND])
}

/// `VmRSS` of `/proc/self/status`.
fn resident_bytes(status: &str) -> Option<u64> {
    status_bytes(status, "VmRSS:")
}

fn status_bytes(status: &str, label: &str) -> Option<u64> {
    let line = status.lines().find_map(|line| line.strip_prefix(label))?;
    let kib: u64 = line.trim().strip_suffix("kB")?.trim().parse().ok()?;
    Some(kib * 1024)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_linux_writes_is_read() {
        let stat = "7 (a) b) S 1 7 7 0 -1 4194560 99 0 0 0 250 50 0 0 20 0 4 0 1 2 3";
        assert_eq!(cpu_seconds(stat), Some([2.5, 0.5]));
        assert_eq!(cpu_seconds(""), None);
        let status = "Name:\tatoll\nVmRSS:\t    2048 kB\nThreads:\t3\n";
        assert_eq!(resident_bytes(status), Some(2 << 20));
        assert_eq!(resident_bytes("Name:\tatoll\n"), None);
    }
}
