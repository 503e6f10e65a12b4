-- Gives every message of a million bytes or more the keyword BIG_MESSAGE.

local BIG = 1000 * 1000

holdfast.listener("delivered", function(event)
  if event.size >= BIG then
    event:flag("BIG_MESSAGE")
  end
end)
