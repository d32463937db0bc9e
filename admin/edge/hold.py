"""Lets requests wait in HAProxy while their job has no instance, but is getting one.

HOLDS_MAP has the backends of such jobs, each with its route's `hold` in milliseconds, or with 0 while the old instance
is still stopping and that time does not count yet. HAProxy itself queues requests only for servers that exist, so a few
lines of Lua do the waiting. A HAProxy without Lua holds nothing.
"""
HOLDS_MAP, HOLD_SCRIPT = "holds.map", "hold.lua"
HELD_PER_BACKEND, HELD_IN_ALL = 1000, 4000  # each has a buffer

# A request whose time runs out goes on to its empty backend, and gets that one's 503.
SCRIPT = f"""\
local holds = Map.new("{HOLDS_MAP}", Map._str)

local function now_ms()
  local now = core.now()
  return now.sec * 1000 + now.usec // 1000
end

-- HAProxy 2.6 has only three counters for a request, and none is left for this sum.
local function held_in_all()
  local n = 0
  for _, entry in pairs(core.proxies.held.stktable:dump()) do n = n + math.min(entry.conn_cur, {HELD_PER_BACKEND}) end
  return n
end

core.register_action("hold", {{ "http-req" }}, function(txn)
  if held_in_all() > {HELD_IN_ALL} then return end
  local backend, began, deadline = txn:get_var("txn.backend"), now_ms(), nil
  for hold in function() return holds:lookup(backend) end do
    if not deadline and tonumber(hold) > 0 then deadline = now_ms() + tonumber(hold) end

    -- An old worker would never learn of the instance. Versions of HAProxy differ in the type of this value.
    local stopping = txn.f:stopping()
    if stopping == true or stopping == 1 or (deadline and now_ms() >= deadline) then return end
    core.msleep(50)
  end

  -- Spread the requests of a long wait, or they would overflow the instance's listen backlog.
  core.msleep(math.min(math.max(now_ms() - began, 0) // 20, 3000))
  txn:set_var("txn.was_held", true)
end)
"""

HOLD_GLOBAL = f"""\
.if feature(LUA)
  lua-load {HOLD_SCRIPT}
.endif
"""

# No rule may follow these, because `allow` would skip it.
HOLD_RULES = f"""\
  http-request allow unless {{ var(txn.backend),map({HOLDS_MAP}) -m found }}
.if feature(LUA)
  http-request track-sc0 var(txn.backend) table held
  http-request lua.hold if {{ sc0_conn_cur le {HELD_PER_BACKEND} }}
.endif
"""

HOLD_TABLE = """
backend held from own
  stick-table type string len 16 size 100k expire 1m store conn_cur
"""
