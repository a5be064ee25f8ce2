-- Redis' `struct` library. Unlike `string.pack`, it wraps integers that overflow, and has strings of variable length (`c0`).

local SIZES = { b = 1, B = 1, h = 2, H = 2, i = 4, I = 4, l = 8, L = 8, T = 8, f = 4, d = 8, x = 1, c = 1, s = 0 }
local SIGNED = { b = true, h = true, i = true, l = true }
local HAS_COUNT = { i = true, I = true, c = true, ["!"] = true }
local INTEGER_BYTES_MAX = 32

local function check(condition, message)
  return condition or error(message, 0)
end

local function text_of(value)
  return check((type(value) == "string" or type(value) == "number") and tostring(value), "bad argument to struct (string expected)")
end

-- Calls `visit(option, size, order, padding, offset)` for each field, which returns the field's length. Returns the final offset.
local function walk(format, offset, visit)
  local order, alignment = "<", 1
  for option, digits in string.gmatch(text_of(format), "(.)(%d*)") do
    check(digits == "" or HAS_COUNT[option], "invalid format option '" .. digits .. "'")
    if option == "<" or option == ">" then
      order = option
    elseif option == "!" then
      alignment = tonumber(digits) or 8
      check(math.frexp(alignment) == 0.5, "alignment " .. alignment .. " is not a power of 2")
    elseif option ~= " " then
      local size = tonumber(digits) or check(SIZES[option], "invalid format option '" .. option .. "'")
      check(option == "c" or size <= INTEGER_BYTES_MAX, "integral size is larger than limit of 32")
      local mask = (option == "c" or size == 0) and 0 or math.min(size, alignment) - 1
      local padding = bit32.band(mask + 1 - bit32.band(offset, mask), mask)
      offset = offset + padding + visit(option, size, order, padding, offset + padding)
    end
  end
  return offset
end

local function pack_integer(number, size, order)
  local bytes = {}
  number = number - number == 0 and math.modf(number) or 0
  for index = 1, size do
    bytes[order == "<" and index or size + 1 - index] = index <= 8 and number % 256 or 0
    number = math.floor(number / 256)
  end
  return string.char(unpack(bytes, 1, size))
end

local function unpack_integer(field, order, is_signed)
  local low = string.sub(order == "<" and field or string.reverse(field), 1, 8)
  return low == "" and 0 or string.unpack((is_signed and "<i" or "<I") .. #low, low)
end

local function pack_field(option, size, order, value)
  if option == "s" then return text_of(value) .. "\0" end
  if option == "c" then
    local text = text_of(value)
    check(#text >= size, "string too short")
    return size == 0 and text or string.sub(text, 1, size)
  end
  local number = check(tonumber(value), "bad argument to struct (number expected)")
  if option == "f" or option == "d" then return string.pack(order .. option, number) end
  return pack_integer(number, size, order)
end

local struct = {}

function struct.pack(format, ...)
  local values, used, parts = { ... }, 0, {}
  walk(format, 0, function(option, size, order, padding)
    local field = "\0"
    if option ~= "x" then
      used = used + 1
      field = pack_field(option, size, order, values[used])
    end
    table.insert(parts, string.rep("\0", padding) .. field)
    return #field
  end)
  return table.concat(parts)
end

-- Returns the values, and then the position of the first unread byte.
function struct.unpack(format, data, position)
  local values, start = {}, math.floor(position or 1) - 1
  data = text_of(data)
  check(start >= 0, "offset must be 1 or greater")
  local finish = walk(format, start, function(option, size, order, _, offset)
    if option == "c" and size == 0 then
      size = math.floor(check(tonumber((table.remove(values))), "format 'c0' needs a previous size"))
    elseif option == "s" then
      size = check((string.find(data, "\0", offset + 1, true)), "unfinished string in data") - offset
    end
    check(size >= 0 and offset + size <= #data, "data string too short")
    local field = string.sub(data, offset + 1, offset + size)
    if option == "c" or option == "s" then
      values[#values + 1] = option == "c" and field or string.sub(field, 1, -2)
    elseif option == "f" or option == "d" then
      values[#values + 1] = string.unpack(order .. option, field)
    elseif option ~= "x" then
      values[#values + 1] = unpack_integer(field, order, SIGNED[option])
    end
    return size
  end)
  table.insert(values, finish + 1)
  return unpack(values)
end

function struct.size(format)
  return walk(format, 0, function(option, size)
    check(option ~= "s" and (option ~= "c" or size > 0), "options 'c0' and 's' have no fixed size")
    return size
  end)
end

return struct
