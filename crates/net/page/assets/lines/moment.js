// Compares a time in the text of a line with the timestamp of the line.

export const MONTHS = ['Jan', 'Feb', 'Mar', 'Apr', 'May', 'Jun', 'Jul', 'Aug', 'Sep', 'Oct', 'Nov', 'Dec'];

/** An agent that parses no times gives a line the time at which it reads it. */
const DELAY_MS = 60e3;

/** Zones differ from UTC by multiples of a quarter of an hour. */
const ZONE_STEP_MS = 900e3;
const ZONE_MAX_MS = 14 * 3600e3;

const PARTS = /^(.*?)[T :](\d\d):(\d\d):(\d\d)[.,\d]* ?(Z|UTC|([+-]\d\d):?(\d\d))? ?(\d{4})?$/;

/** Returns whether `text`, a Unix time or a date with a clock, is the time `ms`. @param {number} ms @param {string} text */
export function isTimeOf(ms, text) {
  const parts = PARTS.exec(text);
  if (!parts) return Math.abs(1000 * Number(/^\d{10}/.exec(text)?.[0] ?? text) - ms) <= DELAY_MS;
  const [, date, hour, minute, second, zone, zoneHours = '0', zoneMinutes = '0', lastYear] = parts;
  // klog joins its level, the month and the day.
  const numbers = (date.replace(/^[IWEF](\d\d)/, '$1 ').match(/\d+/g) ?? []).map(Number);
  const named = MONTHS.findIndex((name) => date.includes(name)) + 1;
  const [day, month, year = Number(lastYear)] = named ? [numbers[0], named, numbers[1]] : numbers.reverse();
  const offset = 60 * Number(zoneHours) + (zoneHours[0] === '-' ? -1 : 1) * Number(zoneMinutes);
  return [ms - ZONE_MAX_MS, ms + ZONE_MAX_MS].some((near) => {
    const midnight = Date.UTC(year || new Date(near).getUTCFullYear(), month - 1, day);
    const apart = Math.abs(
      midnight + 1000 * (60 * (60 * Number(hour) + Number(minute) - offset) + Number(second)) - ms,
    );
    const shift = zone ? 0 : Math.min(ZONE_MAX_MS, ZONE_STEP_MS * Math.round(apart / ZONE_STEP_MS));
    return Math.abs(apart - shift) <= DELAY_MS;
  });
}
