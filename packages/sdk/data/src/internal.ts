/** For Naru's own packages. Not part of the public API: any release may change it. */

export { getOwn, memoize, setOwn } from '@naru/serdes/internal'
export { compileTimePattern, type TimePattern } from './time-patterns/patterns.ts'
export { type TimeZone, timeZoneOf } from './time-patterns/zones.ts'
export { displayText } from './values/display.ts'
export { formatDecimal, formatFloat32, formatFloat64 } from './values/numbers.ts'
export { timeCounts } from './values/time.ts'
