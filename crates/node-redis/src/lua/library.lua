-- Defines the globals of scripts, and returns the function that runs one script.
-- Every table that a script can reach is either frozen, or discarded when the script ends.
local host, globals, modules = ...
local is_resp3 = false

local redis = { REDIS_VERSION = host.version, REDIS_VERSION_NUM = 0x070200, LOG_DEBUG = 0, LOG_VERBOSE = 1, LOG_NOTICE = 2, LOG_WARNING = 3 }

local function is_error(value)
  return type(value) == "table" and type(rawget(value, "err")) == "string"
end

function redis.pcall(...)
  return host.call(is_resp3, ...)
end

function redis.call(...)
  local reply = host.call(is_resp3, ...)
  if is_error(reply) then error(reply) end
  return reply
end

function redis.error_reply(text)
  text = string.gsub(text, "^%-", "")
  return { err = string.find(text, " ") and text or "ERR " .. text }
end

function redis.status_reply(text)
  return { ok = text }
end

function redis.sha1hex(text)
  if text == nil then error("wrong number of arguments", 2) end
  return host.sha1(text)
end

function redis.setresp(version)
  version = tonumber(version)
  if version ~= 2 and version ~= 3 then error("RESP version must be 2 or 3.", 2) end
  is_resp3 = version == 3
end

function redis.replicate_commands()
  return true
end

-- A node's log holds no values.
function redis.log() end

-- Its results have a sign, and its shifts go round after 32.
local bit = {}

function bit.tobit(number)
  return (bit32.bor(number) + 2 ^ 31) % 2 ^ 32 - 2 ^ 31
end

function bit.tohex(number, digits)
  digits = digits or 8
  return string.sub(string.format(digits < 0 and "%08X" or "%08x", bit32.bor(number)), 9 - math.min(8, math.abs(digits)))
end

for name, unsigned in next, { band = bit32.band, bor = bit32.bor, bxor = bit32.bxor, bnot = bit32.bnot, bswap = bit32.byteswap } do
  bit[name] = function(...) return bit.tobit(unsigned(...)) end
end
for name, unsigned in next, { lshift = bit32.lshift, rshift = bit32.rshift, arshift = bit32.arshift, rol = bit32.lrotate, ror = bit32.rrotate } do
  bit[name] = function(number, places) return bit.tobit(unsigned(number, places % 32)) end
end

local function text_of(problem)
  if is_error(problem) then return problem.err end
  return type(problem) == "userdata" and string.match(tostring(problem), "[^\n]*") or problem
end

local function with_text(is_done, ...)
  if is_done then return true, ... end
  return false, text_of((...))
end

local known = {
  _G = globals, _VERSION = "Lua 5.1",
  redis = table.freeze(redis), server = redis, bit = table.freeze(bit),
  cmsgpack = table.freeze(modules.cmsgpack()), struct = table.freeze(modules.struct()),
  assert = assert, error = error, getmetatable = getmetatable, ipairs = ipairs, next = next, pairs = pairs,
  pcall = function(...) return with_text(pcall(...)) end,
  rawequal = rawequal, rawget = rawget, rawset = rawset, select = select, setmetatable = setmetatable,
  tonumber = tonumber, tostring = tostring, type = type, unpack = unpack, xpcall = xpcall,
}

-- The mutable globals of the running script, most of which are created on first use.
local own = {}
local CONSTRUCTORS = {
  cjson = function() return table.freeze(modules.cjson(host)) end,
  math = function() return table.clone(math) end,
  string = function() return table.clone(string) end,
  table = function() return table.clone(table) end,
}

table.freeze(setmetatable(known, table.freeze({
  __index = function(_, name)
    local value = own[name]
    if value then return value end
    local construct = CONSTRUCTORS[name] or error("Script attempted to access nonexistent global variable '" .. tostring(name) .. "'", 2)
    own[name] = construct()
    return own[name]
  end,
})))
table.freeze(setmetatable(globals, table.freeze({ __index = known })))

-- A function that a script adds to `string` is also a method.
local added_methods = table.freeze({ __index = function(_, name) return own.string and own.string[name] end })
getmetatable("").__index = table.freeze(setmetatable(table.clone(string), added_methods))
table.freeze(getmetatable(""))

-- Returns the script's result, and whether the script has chosen RESP3.
return function(script, digest, keys, values, seed)
  own, is_resp3 = { KEYS = keys, ARGV = values }, false
  math.randomseed(seed)
  local is_done, result = pcall(script)
  if not is_done then
    local text = string.gsub(tostring(text_of(result)), "attempt to modify a readonly", "Attempt to modify a readonly")
    if string.find(text, "not enough memory", 1, true) then error("it needs more than 32 MiB", 0) end
    result = { err = (is_error(result) and "" or "ERR ") .. text .. " script: " .. digest }
  end
  table.clear(own)
  return result, is_resp3
end
