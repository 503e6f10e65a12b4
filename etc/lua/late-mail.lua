-- The condition `late` holds for mail whose Date field is more than a day old. Use it in a rule
-- that answers the sender.

local DELAY = 24 * 3600
local MONTHS = "janfebmaraprmayjunjulaugsepoctnovdec"

-- os.time would read the date in the server's time zone.
local function days_since_1970(year, month, day)
  if month <= 2 then
    year, month = year - 1, month + 12
  end
  return 365 * year + year // 4 - year // 100 + year // 400 + (153 * (month - 3) + 2) // 5 + day - 719469
end

-- The time of an RFC 5322 date, or nil. A zone that is not a number counts as UTC.
local function seconds_of(date)
  local day, name, year, hour, minute, rest = date:sub(1, 100):match("(%d%d?) +(%a%a%a) +(%d%d%d%d) +(%d%d):(%d%d)(.*)")
  local at = day and MONTHS:find(name:lower(), 1, true)
  if not at or at % 3 ~= 1 then
    return nil
  end
  local sign, hours, minutes = rest:match("([+-])(%d%d)(%d%d)")
  local offset = sign and (sign == "-" and -1 or 1) * (hours * 60 + minutes) or 0
  local days = days_since_1970(tonumber(year), at // 3 + 1, tonumber(day))
  return ((days * 24 + hour) * 60 + minute - offset) * 60
end

holdfast.condition("late", function(mail)
  local sent = mail.headers.date and seconds_of(mail.headers.date[1])
  return sent and os.time() - sent > DELAY
end)
