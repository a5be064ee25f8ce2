//! Runs scripts on Luau, in a worker process.
//!
//! One engine serves all users, so everything that outlives a script is read-only (`lua/library.lua`).

mod values;
pub(crate) mod wire;

use std::cell::Cell;
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::rc::Rc;
use std::time::Duration;

use bytes::Bytes;
use mlua::chunk::{ChunkMode, Compiler};
use mlua::state::{GcIncParams, GcMode};
use mlua::{Function, Lua, LuaOptions, LuaString, StdLib, Table, Value, Variadic, VmState};
use prost::Message as _;

use atoll_core::types::mixed::{Protocol, Reply};
use atoll_isolation::{Callback, Program};

use self::wire::{CallPb, JobPb, OutputPb, RunPb};
use crate::about::VERSION;

/// Compiles and runs Redis scripts.
pub const PROGRAM: Program = Program {
    name: "lua",
    time_max: Duration::from_secs(2),
    run,
};

/// Of all replies of one job.
pub(crate) const REPLIES_BYTES_MAX: usize = 64 << 20;
const MEMORY_BYTES_MAX: usize = 32 << 20;
/// More garbage is collected between scripts, because it counts towards the next script's limit.
const GARBAGE_BYTES_MAX: usize = 1 << 20;
const COMPILED_BYTES_MAX: usize = 2 << 20;
/// Replaces the time limit in executables without worker processes.
const STEPS_MAX: u64 = 50_000_000;
const MODULES: [(&str, &str); 3] = [
    ("cjson", include_str!("lua/cjson.lua")),
    ("cmsgpack", include_str!("lua/cmsgpack.lua")),
    ("struct", include_str!("lua/struct.lua")),
];

thread_local! {
    static ENGINE: Cell<Option<Engine>> = const { Cell::new(None) };
    static STEPS: Cell<u64> = const { Cell::new(0) };
}

struct Engine {
    host: Table,
    globals: Table,
    /// The function that `library.lua` returns.
    execute: Function,
    lua: Lua,
    /// By source instead of digest, because SHA-1 has collisions.
    compiled: BTreeMap<Bytes, Rc<Compiled>>,
    compiled_bytes: usize,
}

struct Compiled {
    digest: String,
    code: Vec<u8>,
}

fn run(input: &[u8], callback: &mut Callback<'_>) -> Option<Vec<u8>> {
    let job = JobPb::decode(input).ok()?;
    let mut engine = ENGINE.take().or_else(|| Engine::new().ok())?;
    STEPS.set(0);
    let scripts: mlua::Result<Vec<_>> = job
        .sources
        .iter()
        .map(|source| engine.compile(source))
        .collect();
    let mut output = OutputPb::default();
    match scripts.and_then(|scripts| engine.run_all(&scripts, job, callback)) {
        Ok(replies) => {
            output.replies = replies;
            ENGINE.set(Some(engine));
        }
        Err(mlua::Error::MemoryError(_)) => {
            output.failure = Some("it needs more than 32 MiB".into());
        }
        Err(error) => output.failure = Some(values::first_line(&error)),
    }
    Some(output.encode_to_vec())
}

impl Engine {
    fn new() -> mlua::Result<Engine> {
        let lua = Lua::new_with(
            StdLib::TABLE | StdLib::STRING | StdLib::MATH | StdLib::BIT,
            LuaOptions::new(),
        )?;
        lua.set_memory_limit(MEMORY_BYTES_MAX + GARBAGE_BYTES_MAX)?;
        // Garbage counts towards the limit. By default, it may be as much as all else.
        let collecting = GcIncParams::default().goal(125).step_multiplier(500);
        lua.gc_set_mode(GcMode::Incremental(collecting));
        let (host, globals, modules) = (
            lua.create_table()?,
            lua.create_table()?,
            lua.create_table()?,
        );
        host.set("version", VERSION)?;
        host.set("null", Value::NULL)?;
        host.set(
            "sha1",
            lua.create_function(|_, text: LuaString| Ok(digest(&text.as_bytes())))?,
        )?;
        host.set(
            "decode",
            lua.create_function(|lua, text: LuaString| {
                values::of_json_text(lua, &text.as_bytes())
            })?,
        )?;
        for (name, source) in MODULES {
            modules.set(name, library(&lua, source)?)?;
        }
        let execute: Function =
            library(&lua, include_str!("lua/library.lua"))?.call((&host, &globals, modules))?;
        if !atoll_isolation::is_enabled() {
            lua.set_interrupt(|_| {
                (STEPS.replace(STEPS.get() + 1) < STEPS_MAX)
                    .then_some(VmState::Continue)
                    .ok_or_else(|| mlua::Error::runtime("too many steps"))
            });
        }
        Ok(Engine {
            host,
            globals,
            execute,
            lua,
            compiled: BTreeMap::new(),
            compiled_bytes: 0,
        })
    }

    fn compile(&mut self, source: &Bytes) -> mlua::Result<Rc<Compiled>> {
        if let Some(known) = self.compiled.get(source) {
            return Ok(Rc::clone(known));
        }
        let code = Compiler::new()
            .set_optimization_level(0)
            .compile(split_shebang(source).1)?;
        if self.compiled_bytes > COMPILED_BYTES_MAX {
            (self.compiled, self.compiled_bytes) = (BTreeMap::new(), 0);
        }
        self.compiled_bytes += size_of::<Compiled>() + source.len() + code.len();
        let script = Rc::new(Compiled {
            digest: digest(source),
            code,
        });
        self.compiled.insert(source.clone(), Rc::clone(&script));
        Ok(script)
    }

    /// A script's own error is a reply, as in Redis. An exceeded limit fails the whole job.
    fn run_all(
        &self,
        scripts: &[Rc<Compiled>],
        job: JobPb,
        callback: &mut Callback<'_>,
    ) -> mlua::Result<Vec<Bytes>> {
        let protocol = if job.is_resp3 {
            Protocol::Resp3
        } else {
            Protocol::Resp2
        };
        let (position, runs) = (Cell::new(0_u32), job.runs);
        let call = |lua: &Lua, (is_resp3, words): (bool, Variadic<Value>)| -> mlua::Result<Value> {
            let reply = match values::words(&words) {
                Ok(words) => callback(
                    CallPb {
                        position: position.get(),
                        words,
                    }
                    .encode_to_vec(),
                )
                .and_then(|bytes| wire::decode_reply(&mut Bytes::from(bytes)))
                .ok_or_else(|| mlua::Error::runtime("aborted"))?,
                Err(error) => Reply::Error(error.into()),
            };
            values::of_reply(lua, reply, is_resp3)
        };
        self.lua.scope(|scope| {
            self.host.set("call", scope.create_function_mut(call)?)?;
            let (mut replies, mut bytes) = (Vec::new(), 0);
            // A main chunk has no upvalues, so consecutive runs can share it.
            let mut loaded: Option<(u32, Function)> = None;
            for run in runs {
                position.set(run.position);
                let script = &scripts[run.source as usize];
                let function = match loaded.take().filter(|(source, _)| *source == run.source) {
                    Some((_, function)) => function,
                    None => self.load(script)?,
                };
                loaded = Some((run.source, function.clone()));
                let reply = self.run_one(script, function, run)?.encoded(protocol);
                bytes += reply.len();
                if bytes > REPLIES_BYTES_MAX {
                    return Err(mlua::Error::runtime("the reply is over 64 MiB"));
                }
                replies.push(reply);
                if self.lua.used_memory() > GARBAGE_BYTES_MAX {
                    self.lua.gc_collect()?;
                }
            }
            Ok(replies)
        })
    }

    fn load(&self, script: &Compiled) -> mlua::Result<Function> {
        self.lua
            .load(&script.code)
            .set_mode(ChunkMode::Binary)
            .set_name("=user_script")
            .set_environment(self.globals.clone())
            .into_function()
    }

    fn run_one(&self, script: &Compiled, function: Function, run: RunPb) -> mlua::Result<Reply> {
        let list = |words: Vec<Bytes>| values::of_reply(&self.lua, Reply::array(words), false);
        let arguments = (
            function,
            script.digest.as_str(),
            list(run.keys)?,
            list(run.values)?,
            run.seed % (1 << 31),
        );
        let (result, is_resp3): (Value, bool) = self.execute.call(arguments)?;
        values::reply(&result, is_resp3)
    }
}

fn library(lua: &Lua, source: &str) -> mlua::Result<Function> {
    let code = Compiler::new().compile(source)?;
    let chunk = lua.load(&code).set_mode(ChunkMode::Binary);
    chunk.set_name("=library").into_function()
}

/// Separates a first line such as `#!lua flags=no-writes` from the code.
pub(crate) fn split_shebang(source: &[u8]) -> (&[u8], &[u8]) {
    let text = source.strip_prefix("\u{FEFF}".as_bytes()).unwrap_or(source);
    let line = text.iter().take_while(|byte| **byte != b'\n');
    text.split_at(if text.starts_with(b"#!") {
        line.count()
    } else {
        0
    })
}

/// The name of a script.
pub(crate) fn digest(source: &[u8]) -> String {
    let digest = ring::digest::digest(&ring::digest::SHA1_FOR_LEGACY_USE_ONLY, source);
    digest
        .as_ref()
        .iter()
        .fold(String::new(), |mut text, byte| {
            let _ = write!(text, "{byte:02x}");
            text
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn eval(source: &str) -> Bytes {
        let job = JobPb {
            sources: vec![source.to_owned().into()],
            runs: vec![RunPb::default()],
            is_resp3: false,
        };
        let output = run(&job.encode_to_vec(), &mut |_| None).unwrap();
        OutputPb::decode(&output[..]).unwrap().replies.remove(0)
    }

    #[test]
    fn a_script_leaves_nothing_for_the_next_script() {
        for table in [
            "_G",
            "KEYS",
            "ARGV",
            "redis",
            "bit",
            "math",
            "string",
            "table",
            "cjson",
            "cmsgpack",
            "struct",
            "getmetatable(_G)",
            "getmetatable(_G).__index",
            "getmetatable('')",
            "getmetatable('').__index",
        ] {
            eval(&format!("rawset({table}, 'left', 1)"));
            assert_eq!(
                eval(&format!("return rawget({table}, 'left')")),
                "$-1\r\n",
                "{table}"
            );
        }
        let probe = "return { cjson.encode(1 / 3), false, math.random(1e6) }";
        let before = eval(probe);
        assert_eq!(
            eval("cjson.encode_number_precision(2) redis.setresp(3) math.randomseed(7) return 1"),
            ":1\r\n"
        );
        assert_eq!(eval(probe), before);
    }

    #[test]
    fn a_script_can_extend_its_own_standard_library() {
        assert_eq!(
            eval("function string.twice(s) return s .. s end return ('a'):twice()"),
            "$2\r\naa\r\n"
        );
    }
}
