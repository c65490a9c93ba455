// The colours of series. A series keeps its colour when a zoom or a refresh changes its rank.

/** Number of series colours in the stylesheet. */
const COLOURS = 10;

/** Number of names above which all are forgotten. */
const KNOWN_MAX = 5000;

const known = { subject: '', colours: /** @type {Map<string, number>} */ (new Map()) };

/** Returns the class of each name. @param {string} subject what the chart shows, such as its query @param {string[]} names */
export function coloursOf(subject, names) {
  if (subject !== known.subject || known.colours.size > KNOWN_MAX)
    Object.assign(known, { subject, colours: new Map() });
  const { colours } = known;
  // Of the colours that this chart uses least, a new name takes the one that the fewest others have had.
  const uses = Array(COLOURS).fill(0);
  for (const [name, colour] of colours) uses[colour] += names.includes(name) ? KNOWN_MAX : 1;
  return names.map((name) => {
    if (!colours.has(name)) {
      const colour = uses.indexOf(Math.min(...uses));
      colours.set(name, colour);
      uses[colour] += KNOWN_MAX;
    }
    return `c${colours.get(name)}`;
  });
}
