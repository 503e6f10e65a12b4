-- Copies the properties of a mail's first calendar event into X-MEETING-* fields, and turns a body
-- that is only a calendar into an attachment:
--
--   - {name: meetings, stage: data, then: [{lua: calendar-attachment}, {lua: calendar-headers}]}

local PROPERTIES = {"METHOD", "UID", "RECURRENCE-ID", "SEQUENCE", "DTSTAMP"}
-- A function that fails defers the mail, so whatever exceeds these limits is left alone.
local BYTES_MAX, LINES_MAX, PARTS_MAX, VALUE_MAX = 512 * 1024, 10000, 2, 300

-- The name and the value of a content line (RFC 5545 3.1). A quoted parameter may contain a colon.
local function split(line)
  local name = line:match("^[%w-]+")
  local colon = line:gsub('"[^"]*"', function(quoted) return (" "):rep(#quoted) end):find(":", 1, true)
  if name and colon then
    return name:upper(), line:sub(colon + 1)
  end
end

-- The calendar's METHOD and the properties of its first event, or nil if it has no event.
local function first_event(text)
  local found, inside, lines = {}, {}, 0
  for line in text:gsub("^\u{feff}", ""):gsub("\r?\n[ \t]", ""):gmatch("[^\r\n]+") do
    local name, value = split(line:sub(1, 2000))
    local component = inside[#inside]
    lines = lines + 1
    if lines > LINES_MAX then
      return nil
    elseif name == "BEGIN" then
      inside[#inside + 1] = value:upper()
    elseif name == "END" and component == "VEVENT" then
      return found
    elseif name == "END" then
      inside[#inside] = nil
    elseif name and component == (name == "METHOD" and "VCALENDAR" or "VEVENT") then
      found[name] = found[name] or value
    end
  end
end

local function fits_a_field(value)
  return value and value ~= "" and utf8.len(value) and #value:gsub("%${", "$ {") <= VALUE_MAX
end

holdfast.action("calendar-headers", function(mail)
  local actions, event, tried = {}, nil, 0
  for _, part in ipairs(mail:parts()) do
    local is_calendar = part.type == "text/calendar" or part.type == "application/ics"
    if is_calendar and not event and part.size <= BYTES_MAX and tried < PARTS_MAX then
      event, tried = first_event(part:content()), tried + 1
    end
  end
  for _, name in ipairs(PROPERTIES) do
    local field, value = "X-MEETING-" .. name, event and event[name]
    if fits_a_field(value) then
      actions[#actions + 1] = {set_header = {[field] = value}}
    elseif mail.headers[field:lower()] then
      -- The sender's own field would pass for ours.
      actions[#actions + 1] = {remove_header = field}
    end
  end
  return actions
end)

holdfast.action("calendar-attachment", function(mail)
  local body = mail:parts()[1]
  if body.type == "text/calendar" and body.size <= BYTES_MAX then
    body:replace(body:content(), {attachment = true})
  end
end)
