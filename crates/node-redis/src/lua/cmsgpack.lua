-- MessagePack. As in Redis, it has neither binary nor extension types.

-- A table that lies deeper is packed as nil, which also ends a circle.
local DEPTH_MAX = 16

-- The forms of each kind, shortest first. One without a format has its number in its first byte.
local function form(first, below, format)
  return { first = first, below = below, format = format }
end
local FORMS = {
  natural = { form(0, 128), form(0xcc, 2 ^ 8, ">I1"), form(0xcd, 2 ^ 16, ">I2"), form(0xce, 2 ^ 32, ">I4"), form(0xcf, 2 ^ 64, ">I8") },
  negative = { form(0xe0, 32), form(0xd0, 2 ^ 7, ">i1"), form(0xd1, 2 ^ 15, ">i2"), form(0xd2, 2 ^ 31, ">i4"), form(0xd3, 2 ^ 64, ">i8") },
  float = { form(0xca, nil, ">f"), form(0xcb, nil, ">d") },
  string = { form(0xa0, 32), form(0xd9, 2 ^ 8, ">I1"), form(0xda, 2 ^ 16, ">I2"), form(0xdb, 2 ^ 32, ">I4") },
  array = { form(0x90, 16), form(0xdc, 2 ^ 16, ">I2"), form(0xdd, 2 ^ 32, ">I4") },
  map = { form(0x80, 16), form(0xde, 2 ^ 16, ">I2"), form(0xdf, 2 ^ 32, ">I4") },
}
local BY_FIRST_BYTE = {}
for kind, forms in next, FORMS do
  for _, one in ipairs(forms) do
    one.kind = kind
    for byte = one.first, one.first + (one.format and 0 or one.below - 1) do BY_FIRST_BYTE[byte] = one end
  end
end

local function head(kind, number)
  for _, one in ipairs(FORMS[kind]) do
    if number < one.below and number >= -one.below then
      if one.format then return string.char(one.first) .. string.pack(one.format, number) end
      return string.char(one.first + number % one.below)
    end
  end
end

local function packed_number(number)
  if number % 1 == 0 and number >= -2 ^ 63 and number < 2 ^ 63 then return head(number < 0 and "negative" or "natural", number) end
  local short = string.pack(">f", number)
  return string.unpack(">f", short) == number and "\xca" .. short or "\xcb" .. string.pack(">d", number)
end

-- Joins texts. Many short ones would take ten times their bytes, so it joins them as they come.
local function joiner()
  local joined, last = {}, {}
  local function add(text)
    table.insert(last, text)
    if #last < 256 then return end
    table.insert(joined, table.concat(last))
    table.clear(last)
  end
  return add, function() return table.concat(joined) .. table.concat(last) end
end

local function pack(add, value, depth)
  local kind = type(value)
  if kind == "number" then return add(packed_number(value)) end
  if kind == "string" then return add(head("string", #value) .. value) end
  if kind == "boolean" then return add(value and "\xc3" or "\xc2") end
  if kind ~= "table" or depth == DEPTH_MAX then return add("\xc0") end
  local count, last = 0, 0
  for key in next, value do
    count, last = count + 1, type(key) == "number" and key >= 1 and key % 1 == 0 and math.max(last, key) or math.huge
  end
  add(head(last == count and "array" or "map", count))
  if last == count then
    for index = 1, count do pack(add, value[index], depth + 1) end
    return
  end
  for key, field in next, value do
    pack(add, key, depth + 1)
    pack(add, field, depth + 1)
  end
end

local function check_has(text, at, bytes)
  if at + bytes - 1 > #text then error("Missing bytes in input.", 0) end
end

-- Returns the value at a position, and the position after it.
local function read(text, at)
  check_has(text, at, 1)
  local byte = string.byte(text, at)
  at = at + 1
  if byte == 0xc0 then return nil, at end
  if byte == 0xc2 or byte == 0xc3 then return byte == 0xc3, at end
  local one = BY_FIRST_BYTE[byte] or error("Bad data format in input.", 0)
  local number = byte - (one.kind == "negative" and 256 or one.first)
  if one.format then
    check_has(text, at, string.packsize(one.format))
    number, at = string.unpack(one.format, text, at)
  end
  if one.kind == "string" then
    check_has(text, at, number)
    return string.sub(text, at, at + number - 1), at + number
  end
  if one.kind ~= "array" and one.kind ~= "map" then return number, at end
  local all = {}
  for index = 1, number do
    local key = index
    if one.kind == "map" then key, at = read(text, at) end
    all[key], at = read(text, at)
  end
  return all, at
end

local cmsgpack = {}

function cmsgpack.pack(...)
  local values, add, whole = table.pack(...), joiner()
  if values.n == 0 then error("MessagePack pack needs input.", 0) end
  for index = 1, values.n do pack(add, values[index], 0) end
  return whole()
end

-- Returns the offset of what is left, or -1, and then the values.
function cmsgpack.unpack_limit(text, limit, offset)
  local values, count, at = {}, 0, 1 + (offset or 0)
  if at < 1 or limit < 0 then error("Invalid request to unpack: neither offset nor limit may be negative.", 0) end
  if at > #text + 1 then error("Start offset " .. offset .. " greater than input length " .. #text .. ".", 0) end
  while at <= #text and count < limit do
    count = count + 1
    values[count], at = read(text, at)
  end
  return at > #text and -1 or at - 1, unpack(values, 1, count)
end

function cmsgpack.unpack_one(text, offset)
  return cmsgpack.unpack_limit(text, 1, offset)
end

function cmsgpack.unpack(text)
  return select(2, cmsgpack.unpack_limit(text, math.huge))
end

return cmsgpack
