//! The parent's side of one job. No read or write waits longer than [`CHECK_INTERVAL`] without a check of the limits.

use std::io::{self, BufReader, ErrorKind, Read, Write};
use std::os::unix::net::UnixStream;
use std::time::{Duration, Instant};

use crate::process::{Process, thread_cpu_time};
use crate::{Callback, Limits, Stopped, frame};

pub(crate) const CHECK_INTERVAL: Duration = Duration::from_millis(10);
/// A worker that gets little CPU is killed after this multiple of its time limit.
const WALL_TIME_FACTOR: u32 = 10;

/// After an error, the process must be dropped.
pub(crate) fn run(
    process: &Process,
    program: u8,
    time_max: Duration,
    input: &[u8],
    limits: &mut dyn Limits,
    callback: &mut Callback<'_>,
) -> Result<Vec<u8>, Stopped> {
    let stopped = |error: io::Error| error.downcast::<Stopped>().unwrap_or(Stopped::Crashed);
    let mut stream = BufReader::new(Supervised {
        process,
        limits,
        time_max,
        began: Instant::now(),
        next_check: CHECK_INTERVAL,
        earlier_cpu_time: None,
        callback_time: Duration::ZERO,
    });
    frame::write(stream.get_mut(), program, input).map_err(stopped)?;
    loop {
        let (tag, payload) = frame::read(&mut stream).map_err(stopped)?;
        if tag == frame::OUTPUT {
            return Ok(payload);
        }
        let began = Instant::now();
        let response = callback(payload).ok_or(Stopped::Aborted)?;
        stream.get_mut().callback_time += began.elapsed();
        frame::write(stream.get_mut(), frame::CALLBACK, &response).map_err(stopped)?;
    }
}

/// A worker's socket, whose operations fail with [`Stopped`] once a limit is exceeded.
struct Supervised<'a> {
    process: &'a Process,
    limits: &'a mut dyn Limits,
    time_max: Duration,
    began: Instant,
    next_check: Duration,
    /// Of the worker and of this thread. Read at the first check, so that short jobs do not pay for it.
    earlier_cpu_time: Option<(Duration, Duration)>,
    callback_time: Duration,
}

impl Supervised<'_> {
    fn retry(
        &mut self,
        mut operation: impl FnMut(&UnixStream) -> io::Result<usize>,
    ) -> io::Result<usize> {
        loop {
            self.check().map_err(io::Error::other)?;
            match operation(&self.process.socket) {
                Err(error)
                    if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut) => {}
                result => return result,
            }
        }
    }

    fn check(&mut self) -> Result<(), Stopped> {
        let elapsed = self.began.elapsed();
        if elapsed < self.next_check {
            return Ok(());
        }
        self.next_check = elapsed + CHECK_INTERVAL / 2;
        let used = match self.process.cpu_time().zip(thread_cpu_time()) {
            Some((worker, thread)) => {
                let (worker_before, thread_before) =
                    *self.earlier_cpu_time.get_or_insert((worker, thread));
                // The elapsed time of callbacks includes waiting for a CPU.
                worker.saturating_sub(worker_before)
                    + self.callback_time.min(thread.saturating_sub(thread_before))
            }
            None => elapsed,
        };
        if used > self.time_max {
            return Err(Stopped::Time);
        }
        if elapsed > self.time_max * WALL_TIME_FACTOR {
            return Err(Stopped::Unavailable("it gets too little CPU time".into()));
        }
        self.limits
            .check(elapsed, self.process.resident_bytes().unwrap_or(0))
    }
}

impl Read for Supervised<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.retry(|mut socket| socket.read(buffer))
    }
}

impl Write for Supervised<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.retry(|mut socket| socket.write(bytes))
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
