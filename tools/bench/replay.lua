-- Replays prepared requests and checks each response: wrk -t1 ... -s replay.lua URL -- HEADS TAIL SECONDS COUNT STATUS LENGTH
-- HEADS holds the start of each request, separated by zero bytes, and TAIL their common end. LENGTH is that of the shortest valid body.
-- It prints the number of responses, the seconds for all, and the median and p99 of the seconds for one, which need a single connection.
local ffi = require("ffi")
ffi.cdef("typedef struct { long seconds, nanoseconds; } timespec; int clock_gettime(int, timespec *);")
local CLOCK_MONOTONIC = 1
local time = ffi.new("timespec")
local heads = {}
local waits = {}
local sent = 0
local answered = 0
local tail, seconds, count, expected, length, began, sent_at, is_primed

local function now()
  ffi.C.clock_gettime(CLOCK_MONOTONIC, time)
  return tonumber(time.seconds) + tonumber(time.nanoseconds) / 1e9
end

function init(args)
  for head in io.open(args[1], "rb"):read("*a"):gmatch("%Z+") do heads[#heads + 1] = head end
  tail = io.open(args[2], "rb"):read("*a")
  seconds = tonumber(args[3])
  count = tonumber(args[4])
  expected = tonumber(args[5])
  length = tonumber(args[6])
end

-- The run ends with the last response, so the count is exact and no request is left in flight.
local function is_over()
  if sent < count and now() - began < seconds then return false end
  if answered == sent then
    local elapsed = now() - began
    table.sort(waits)
    print(string.format("RESULT %d %f %f %f", answered, elapsed, waits[math.ceil(answered * 0.5)], waits[math.ceil(answered * 0.99)]))
    os.exit(0)
  end
  return true
end

function request()
  -- wrk inspects the first request and never sends it.
  if not is_primed then
    is_primed = true
    return wrk.format("GET", "/")
  end
  began = began or now()
  -- An empty request leaves this connection idle while the others finish.
  if is_over() then return "" end
  sent = sent + 1
  sent_at = now()
  return heads[(sent - 1) % #heads + 1] .. tail
end

function response(status, headers, body)
  if status ~= expected or #body < length then
    print(string.format("expected status %d and %d bytes, got %d and %d: %s", expected, length, status, #body, body:match("<Code>(.-)<") or ""))
    os.exit(1)
  end
  answered = answered + 1
  waits[answered] = now() - sent_at
  is_over()
end
