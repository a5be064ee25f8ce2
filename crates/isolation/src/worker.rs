//! The main function of a worker process. Its standard input is a socket to the parent.

use std::io::{self, BufReader};
use std::os::fd::AsFd as _;
use std::os::unix::net::UnixStream;
use std::os::unix::process::parent_id;
use std::panic::catch_unwind;
use std::time::Duration;
use std::{fs, process, thread};

use crate::{Program, frame};

pub(crate) const NAME: &str = "atoll-worker";
/// Followed by the parent's process ID.
pub(crate) const ARGUMENT: &str = "--isolated-worker";

/// Luau allows 200 nested native calls, which take up to 2.5 MB in an unoptimized build.
const STACK_BYTES: usize = 8 << 20;
const PARENT_CHECK_INTERVAL: Duration = Duration::from_millis(200);

pub(crate) fn serve_if_requested(programs: &'static [Program]) {
    let mut arguments = std::env::args_os().skip(1);
    if arguments.next().is_none_or(|first| first != ARGUMENT) {
        return;
    }
    let parent = arguments
        .next()
        .and_then(|id| id.to_str()?.parse::<u32>().ok());
    let _ = fs::write("/proc/self/comm", NAME);
    // If memory runs out, the kernel should choose a worker instead of the node.
    let _ = fs::write("/proc/self/oom_score_adj", "1000");
    let serving: io::Result<thread::JoinHandle<()>> = thread::Builder::new()
        .stack_size(STACK_BYTES)
        .spawn(move || {
            let _ = catch_unwind(|| serve(programs));
            process::exit(0);
        });
    // A job that never ends does not notice that its socket was closed.
    while serving.is_ok() && parent == Some(parent_id()) {
        thread::sleep(PARENT_CHECK_INTERVAL);
    }
    process::exit(1);
}

/// Returns when the socket closes or a job fails.
fn serve(programs: &[Program]) -> Option<()> {
    let socket = io::stdin().as_fd().try_clone_to_owned().ok()?;
    let mut stream = BufReader::new(UnixStream::from(socket));
    loop {
        let (number, input) = frame::read(&mut stream).ok()?;
        let program = programs.get(usize::from(number))?;
        let output = (program.run)(&input, &mut |request: Vec<u8>| {
            frame::write(stream.get_mut(), frame::CALLBACK, &request).ok()?;
            Some(frame::read(&mut stream).ok()?.1)
        })?;
        frame::write(stream.get_mut(), frame::OUTPUT, &output).ok()?;
    }
}
