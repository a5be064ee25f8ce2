-- JSON. Its settings last for one script.
local host = ...

local cjson = { null = host.null }
local settings = { encode_max_depth = 1000, decode_max_depth = 1000, encode_number_precision = 14, encode_invalid_numbers = false, encode_keep_buffer = true }
local SWITCHES = { on = true, off = false, [true] = true, [false] = false }

for name, default in next, settings do
  cjson[name] = function(said)
    if said == nil then return settings[name] end
    local value = SWITCHES[said]
    if type(default) == "number" then value = tonumber(said) end
    if value == nil then error("cjson." .. name .. " takes a " .. type(default), 0) end
    settings[name] = value
    return value
  end
end

local ESCAPES = { ['"'] = '\\"', ["\\"] = "\\\\", ["/"] = "\\/", ["\b"] = "\\b", ["\f"] = "\\f", ["\n"] = "\\n", ["\r"] = "\\r", ["\t"] = "\\t" }

local function escape(letter)
  return ESCAPES[letter] or string.format("\\u%04x", string.byte(letter))
end

-- Zero for a table that is an object.
local function array_length(value)
  local length, count = 0, 0
  for key in next, value do
    if type(key) ~= "number" or key < 1 or key % 1 ~= 0 then return 0 end
    length, count = math.max(length, key), count + 1
  end
  if length > 10 and length > 2 * count then error("Cannot serialise table: excessively sparse array", 0) end
  return length
end

local function encode(value, depth)
  local kind = type(value)
  if value == nil or value == host.null then return "null" end
  if kind == "boolean" then return tostring(value) end
  if kind == "string" then return '"' .. string.gsub(value, '[%c"\\/]', escape) .. '"' end
  if kind == "number" and (value - value == 0 or settings.encode_invalid_numbers) then
    return string.format("%." .. settings.encode_number_precision .. "g", value)
  end
  if kind ~= "table" then error("Cannot serialise " .. kind .. ": " .. tostring(value), 0) end
  if depth > settings.encode_max_depth then error("Cannot serialise, excessive nesting (" .. depth .. ")", 0) end
  local parts = {}
  for index = 1, array_length(value) do parts[index] = encode(value[index], depth + 1) end
  if #parts > 0 then return "[" .. table.concat(parts, ",") .. "]" end
  for key, field in next, value do table.insert(parts, encode(key .. "") .. ":" .. encode(field, depth + 1)) end
  return "{" .. table.concat(parts, ",") .. "}"
end

function cjson.encode(value)
  return encode(value, 1)
end

local function check_depth(value, depth)
  if type(value) ~= "table" then return end
  if depth > settings.decode_max_depth then error("Found too many nested data structures (" .. depth .. ")", 0) end
  for _, inner in next, value do check_depth(inner, depth + 1) end
end

function cjson.decode(text)
  local value = host.decode(text)
  -- The parser already rejects 128 levels.
  if settings.decode_max_depth < 128 then check_depth(value, 1) end
  return value
end

return cjson
