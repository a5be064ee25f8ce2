//! Finds the resources of the pod or machine, and derives the memory plan and RocksDB's settings from them.

use std::fs;
use std::path::Path;

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use atoll_api::manifest::ByteSize;
use atoll_api::node_config::{MEMORY_VARIABLE, NodeConfig};
use atoll_store::engine::{Memory, Settings};

use crate::memory::Plan;
use crate::surroundings::Surroundings;

/// Of the cache, and of the buffers.
pub const LEAST_BYTES: usize = 32 << 20;
/// Declares a memory limit that the node cannot find in its control group.
const LIMIT_VARIABLE: &str = "ATOLL_MEMORY_LIMIT";
const FILES_WANTED: u64 = 1 << 16;

/// What the process may use.
#[derive(Debug, Clone, Copy, Default)]
struct Resources {
    /// What it was told to plan with, such as its pod's request.
    granted_bytes: Option<usize>,
    /// Of its control group.
    limit_bytes: Option<usize>,
    /// Absent in a pod, which has no claim to its machine.
    machine_bytes: Option<usize>,
    cpus: usize,
    files: u64,
}

/// Divides the node's memory. A node with an injected engine ignores the machine, so simulations are reproducible.
///
/// # Errors
/// When an environment variable is not a size.
pub fn memory_plan(config: &NodeConfig, surroundings: &Surroundings) -> Result<Plan, String> {
    let plan = match (surroundings.memory_limit_bytes, &surroundings.engine) {
        (None, None) => Resources::find()?.plan(),
        (limit_bytes, _) => Plan::new(None, limit_bytes),
    };
    Ok(Plan {
        cache_bytes: config.memory.cache_bytes.unwrap_or(plan.cache_bytes),
        buffer_bytes: config.memory.buffer_bytes.unwrap_or(plan.buffer_bytes),
        ..plan
    })
}

/// The engine's settings: what the configuration says, and the rest by the resources. Raises the soft limit of open files.
///
/// # Errors
/// When [`MEMORY_VARIABLE`] is no size.
pub fn settings(config: &NodeConfig, plan: &Plan) -> Result<Settings, String> {
    let (found, limits) = (Resources::find()?, &config.limits);
    let (cache_bytes, buffer_bytes) = (plan.cache_bytes, plan.buffer_bytes);
    let background_jobs = limits
        .background_jobs
        .map_or(found.background_jobs(), Into::into);
    let open_files = limits.open_files.map_or(found.open_files(), Into::into);
    tracing::info!(
        budget_bytes = plan.total_bytes,
        cache_bytes,
        buffer_bytes,
        background_jobs,
        open_files,
        "storage limits configured"
    );
    Ok(Settings {
        memory: Memory::new(cache_bytes - plan.record_cache_bytes(), buffer_bytes),
        background_jobs,
        open_files,
        ..Settings::default()
    })
}

impl Resources {
    fn find() -> Result<Resources, String> {
        let declared_limit = size_variable(LIMIT_VARIABLE)?;
        let read = |path: &Path| fs::read_to_string(path).ok();
        let is_pod = std::env::var_os("KUBERNETES_SERVICE_HOST").is_some();
        Ok(Resources {
            granted_bytes: size_variable(MEMORY_VARIABLE)?,
            limit_bytes: limit_bytes(read).into_iter().chain(declared_limit).min(),
            machine_bytes: machine_bytes(read).filter(|_| !is_pod),
            cpus: std::thread::available_parallelism().map_or(1, usize::from),
            files: raise_file_limit(),
        })
    }

    /// A machine may be shared, so a node plans with a quarter of it.
    fn plan(self) -> Plan {
        let quarter = self.machine_bytes.map(|bytes| bytes / 4);
        let granted = self.granted_bytes.or(self.limit_bytes).or(quarter);
        Plan::new(granted, self.limit_bytes)
    }

    /// Workers have the other half.
    fn background_jobs(self) -> u8 {
        u8::try_from(self.cpus / 2).unwrap_or(u8::MAX).clamp(2, 8)
    }

    /// Connections and checkpoints need the others.
    fn open_files(self) -> u16 {
        u16::try_from(self.files / 4)
            .unwrap_or(u16::MAX)
            .clamp(256, 16_384)
    }
}

fn size_variable(name: &str) -> Result<Option<usize>, String> {
    let Ok(text) = std::env::var(name) else {
        return Ok(None);
    };
    let size = text.parse::<ByteSize>();
    let size = size.map_err(|error| format!("{name}: {error}"))?;
    Ok(size.as_bytes().try_into().ok())
}

fn machine_bytes(read: impl Fn(&Path) -> Option<String>) -> Option<usize> {
    let text = read(Path::new("/proc/meminfo"))?;
    let mut words = text
        .split_whitespace()
        .skip_while(|word| *word != "MemTotal:");
    words.nth(1)?.parse::<usize>().ok()?.checked_mul(1024)
}

/// The least limit of the process's control group and those above, in either version. One beyond the machine is none.
fn limit_bytes(read: impl Fn(&Path) -> Option<String>) -> Option<usize> {
    let of_group = |line: &str| {
        let (controllers, group) = line.split_once(':')?.1.split_once(":/")?;
        let (root, file) = match controllers {
            "" => ("/sys/fs/cgroup", "memory.max"),
            "memory" => ("/sys/fs/cgroup/memory", "memory.limit_in_bytes"),
            _ => return None,
        };
        let limit = |group| {
            read(&Path::new(root).join(group).join(file))?
                .trim()
                .parse::<usize>()
                .ok()
        };
        Path::new(group).ancestors().filter_map(limit).min()
    };
    let least = read(Path::new("/proc/self/cgroup"))?
        .lines()
        .filter_map(of_group)
        .min()?;
    (least < machine_bytes(&read)?).then_some(least)
}

/// Answers with the limit that holds afterwards.
fn raise_file_limit() -> u64 {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    let before = current.unwrap_or(u64::MAX);
    let wanted = maximum.unwrap_or(u64::MAX).min(FILES_WANTED);
    let raised = Rlimit {
        current: Some(wanted),
        maximum,
    };
    if before < wanted && setrlimit(Resource::Nofile, raised).is_ok() {
        wanted
    } else {
        before
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Cache and buffers; all in MiB.
    fn sizes(granted: Option<usize>, limit: Option<usize>, machine: Option<usize>) -> [usize; 2] {
        let [granted_bytes, limit_bytes, machine_bytes] =
            [granted, limit, machine].map(|mib| Some(mib? << 20));
        let found = Resources {
            granted_bytes,
            limit_bytes,
            machine_bytes,
            ..Resources::default()
        };
        let plan = found.plan();
        [plan.cache_bytes >> 20, plan.buffer_bytes >> 20]
    }

    #[test]
    fn memory_follows_the_request_or_limit_and_only_then_the_machine() {
        assert_eq!(sizes(None, None, None), [32, 32]);
        assert_eq!(sizes(None, Some(256), None), [16, 16]);
        assert_eq!(sizes(Some(256), Some(8192), None), [32, 32]);
        assert_eq!(sizes(Some(8192), Some(1024), Some(65_536)), [202, 64]);
        assert_eq!(sizes(None, Some(8192), Some(16_384)), [2592, 64]);
        assert_eq!(sizes(None, None, Some(8192)), [544, 64]);
    }

    #[test]
    fn a_limit_is_found_above_the_group_and_in_both_versions() {
        let limit = |groups: &str, file: &str, text: &str| {
            let files = [
                ("/proc/meminfo", "MemTotal:  8 kB\n"),
                ("/proc/self/cgroup", groups),
                (file, text),
            ];
            limit_bytes(|path| {
                Some(
                    files
                        .iter()
                        .find(|(name, _)| path == Path::new(name))?
                        .1
                        .to_owned(),
                )
            })
        };
        let first_version = "/sys/fs/cgroup/memory/memory.limit_in_bytes";
        assert_eq!(
            limit("0::/\n", "/sys/fs/cgroup/memory.max", "4096\n"),
            Some(4096)
        );
        assert_eq!(
            limit("0::/a/b\n", "/sys/fs/cgroup/a/memory.max", "4096\n"),
            Some(4096)
        );
        assert_eq!(limit("0::/\n", "/sys/fs/cgroup/memory.max", "max\n"), None);
        assert_eq!(
            limit("5:cpu:/a\n4:memory:/a\n", first_version, "4096\n"),
            Some(4096)
        );
        assert_eq!(
            limit("4:memory:/\n", first_version, "9223372036854771712\n"),
            None
        );
    }
}
