-- GETs the paths of a file in order: wrk -t1 ... -s once.lua URL -- FILE
local paths = {}
local sent = 0

function init(args)
  for line in io.lines(args[1]) do paths[#paths + 1] = wrk.format("GET", line) end
end

function request()
  sent = sent + 1
  return paths[(sent - 1) % #paths + 1]
end

function done(summary)
  local e = summary.errors
  print(string.format("RESULT %d %d %d", summary.requests, summary.duration,
    e.connect + e.read + e.write + e.timeout + e.status))
end
