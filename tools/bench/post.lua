-- POSTs distinct 1 KB files to the paths of a file in order: wrk -t1 ... -s post.lua URL -- FILE SUFFIX raw|multipart
-- The run ends early when the paths are used up, because a second pass would measure overwrites.
local ffi = require("ffi")
ffi.cdef("int clock_gettime(int clock, long *time);")

local paths, threads = {}, {}
local suffix, prefix, filler = "", "", ""
local sent, began = 0, 0

local function microseconds()
  local monotonic, time = 1, ffi.new("long[2]")
  ffi.C.clock_gettime(monotonic, time)
  return tonumber(time[0]) * 1e6 + tonumber(time[1]) / 1e3
end

function setup(thread) table.insert(threads, thread) end

function init(args)
  for line in io.lines(args[1]) do paths[#paths + 1] = line end
  suffix = args[2]
  wrk.headers["Content-Type"] = "application/octet-stream"
  math.randomseed(42)
  local bytes = {}
  for i = 1, 1008 do bytes[i] = string.char(math.random(0, 255)) end
  filler = table.concat(bytes)
  if args[3] == "multipart" then
    -- This is the form that `curl -F` sends.
    local boundary = "------------------------5d2f81c7a94e03b6"
    wrk.headers["Content-Type"] = "multipart/form-data; boundary=" .. boundary
    prefix = "--" .. boundary .. '\r\nContent-Disposition: form-data; name="file"; filename="photo.png"\r\n'
      .. "Content-Type: image/png\r\n\r\n"
    filler = filler .. "\r\n--" .. boundary .. "--\r\n"
  end
  began = microseconds()
end

function request()
  if sent == #paths then
    duration = microseconds() - began
    wrk.thread:stop()
    return ""
  end
  local body = prefix .. string.format("%016d", sent) .. filler
  sent = sent + 1
  return wrk.format("POST", paths[sent] .. suffix, nil, body)
end

function done(summary, latency)
  local e = summary.errors
  print(string.format("RESULT %d %d %d %d %d %d",
    summary.requests, threads[1]:get("duration") or summary.duration,
    e.connect + e.read + e.write + e.timeout, e.status, latency:percentile(50), latency:percentile(99)))
end
