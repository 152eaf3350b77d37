import { EvaluationError } from '../../errors.ts'
import { castBetween } from '../../types/cast.ts'
import {
  BIGINT,
  type DecimalType,
  DOUBLE,
  decimalOf,
  INTEGER,
  maxPrecision,
  type SqlType,
  STRING,
} from '../../types/sql-type.ts'
import { Decimal, fitBigint, fitDecimal, fitInteger, type SqlValue } from '../../types/value.ts'
import { acceptingNull, fixed, optional, scalar, withKsqldb } from '../builders.ts'
import { ANY_DECIMAL, type Call, type ScalarOverload } from '../definition.ts'

type Rounding =
  typeof Decimal.ROUND_DOWN | typeof Decimal.ROUND_HALF_CEIL | typeof Decimal.ROUND_HALF_UP

const toBigint = castBetween(DOUBLE, BIGINT) as (value: SqlValue) => SqlValue
const radians = (degrees: number) => degrees * (Math.PI / 180)
const typeOfFirst = ({ types }: Call) => types[0] as SqlType
const integersUnchanged = [INTEGER, BIGINT].map((type) => fixed([type], type, (x: SqlValue) => x))

const integersAsBigint = [INTEGER, BIGINT].map((type) => fixed([type], BIGINT, BigInt))

const ofDouble = (name: string, description: string, apply: (x: number) => number) =>
  scalar(name, description, fixed([DOUBLE], DOUBLE, apply))

function ofDecimal(
  apply: (x: Decimal, places: number) => Decimal,
  { parameters = [ANY_DECIMAL], returns = typeOfFirst }: Partial<ScalarOverload> = {},
): ScalarOverload {
  return {
    parameters,
    returns,
    create:
      ({ returnType }) =>
      (x: Decimal, places = 0) =>
        fitDecimal(apply(x, places), returnType as DecimalType),
  }
}

/** The type of the first argument, with room for the digit that 9.5 gains when it is rounded up. */
function typeWithCarry(call: Call): SqlType {
  const { precision, scale } = typeOfFirst(call) as DecimalType
  return decimalOf(Math.min(precision + 1, maxPrecision), scale)
}

function directedRounding(name: string, description: string, method: 'ceil' | 'floor') {
  const others = [...integersUnchanged, fixed([DOUBLE], DOUBLE, Math[method])]
  const round = (x: Decimal) => x[method]()
  return withKsqldb(
    scalar(name, description, others, ofDecimal(round, { returns: typeWithCarry })),
    'fails if a DECIMAL outgrows its type.',
    others,
    ofDecimal(round),
  )
}

/** The overloads that ROUND and TRUNC share. Negative places are left of the decimal point. */
function rounding(mode: Rounding, toInteger: (x: number) => number): ScalarOverload[] {
  const round = (x: Decimal, places: number) =>
    x.toNearest(`1e${Math.max(-maxPrecision, Math.min(-places, maxPrecision + 1))}`, mode)
  const integerPart = (call: Call) => {
    const { precision, scale } = typeOfFirst(call) as DecimalType
    // ROUND(9.5) needs one more digit, which ksqlDB's type lacks.
    const carry = mode === Decimal.ROUND_HALF_UP && scale > 0 ? 1 : 0
    return decimalOf(Math.max(1, precision - scale + carry), 0)
  }
  return [
    fixed([DOUBLE], BIGINT, (x: number) => toBigint(toInteger(x))),
    fixed([DOUBLE, INTEGER], DOUBLE, (x: number, places: number) => {
      const rounded = round(new Decimal(x), places).toNumber()
      return rounded === 0 ? 0 : rounded
    }),
    ofDecimal(round, { returns: integerPart }),
    ofDecimal(round, {
      parameters: [ANY_DECIMAL, INTEGER],
      returns: mode === Decimal.ROUND_HALF_UP ? typeWithCarry : typeOfFirst,
    }),
  ]
}

function earthRadius(unit: string): number {
  if (/^(km|kilomet(er|re)s?)$/i.test(unit)) return 6371
  if (/^mi(les?)?$/i.test(unit)) return 3959
  throw new EvaluationError(`The unit must be KM or MILES, got '${unit}'`)
}

function coordinate(name: string, degrees: number, max: number): number {
  if (Math.abs(degrees) <= max) return degrees
  throw new EvaluationError(`A ${name} must be between -${max} and ${max}, got ${degrees}`)
}

/** The haversine formula. */
function geoDistance(lat1: number, lon1: number, lat2: number, lon2: number, unit?: string | null) {
  // The function accepts NULL, since that is the default of its unit.
  if ([lat1, lon1, lat2, lon2].some((degrees) => degrees === null)) return null
  const haversine = (degrees: number) => Math.sin(radians(degrees) / 2) ** 2
  const a =
    haversine(coordinate('latitude', lat2, 90) - coordinate('latitude', lat1, 90)) +
    haversine(coordinate('longitude', lon2, 180) - coordinate('longitude', lon1, 180)) *
      Math.cos(radians(lat1)) *
      Math.cos(radians(lat2))
  return 2 * Math.asin(Math.sqrt(a)) * earthRadius(unit || 'KM')
}

export const mathFunctions = [
  scalar(
    'ABS',
    'The absolute value.',
    fixed([INTEGER], INTEGER, (x: number) => fitInteger(Math.abs(x))),
    fixed([BIGINT], BIGINT, (x: bigint) => fitBigint(x < 0n ? -x : x)),
    fixed([DOUBLE], DOUBLE, Math.abs),
    ofDecimal((x) => x.abs()),
  ),
  directedRounding('CEIL', 'Rounds up to an integer.', 'ceil'),
  directedRounding('FLOOR', 'Rounds down to an integer.', 'floor'),
  withKsqldb(
    scalar(
      'ROUND',
      'Rounds to an integer, or to a number of decimal places. Halves round away from zero.',
      integersAsBigint,
      rounding(Decimal.ROUND_HALF_UP, (x) => Math.sign(x) * Math.round(Math.abs(x))),
    ),
    'toward positive infinity.',
    integersAsBigint,
    rounding(Decimal.ROUND_HALF_CEIL, Math.round),
  ),
  scalar(
    'TRUNC',
    'Rounds toward zero to an integer, or to a number of decimal places.',
    integersUnchanged,
    rounding(Decimal.ROUND_DOWN, Math.trunc),
  ),
  scalar(
    'SIGN',
    '-1, 0 or 1, for a negative, zero or positive number.',
    fixed([DOUBLE], INTEGER, (x: number) => Math.sign(x) | 0),
  ),
  ofDouble('SQRT', 'The square root.', Math.sqrt),
  ofDouble('CBRT', 'The cube root.', Math.cbrt),
  ofDouble('EXP', "Euler's number raised to a power.", Math.exp),
  ofDouble('LN', 'The natural logarithm.', Math.log),
  scalar(
    'LOG',
    'The natural logarithm, or with two arguments that of the second to the base of the first.',
    fixed([DOUBLE], DOUBLE, Math.log),
    fixed([DOUBLE, DOUBLE], DOUBLE, (base: number, x: number) =>
      base <= 0 || base === 1 ? Number.NaN : Math.log(x) / Math.log(base),
    ),
  ),
  scalar('POWER', 'Raises a base to an exponent.', fixed([DOUBLE, DOUBLE], DOUBLE, Math.pow)),
  ofDouble('SIN', 'The sine of an angle in radians.', Math.sin),
  ofDouble('COS', 'The cosine of an angle in radians.', Math.cos),
  ofDouble('TAN', 'The tangent of an angle in radians.', Math.tan),
  ofDouble('COT', 'The cotangent of an angle in radians.', (x) => 1 / Math.tan(x)),
  ofDouble('ASIN', 'The inverse sine, in radians.', Math.asin),
  ofDouble('ACOS', 'The inverse cosine, in radians.', Math.acos),
  ofDouble('ATAN', 'The inverse tangent, in radians.', Math.atan),
  scalar(
    'ATAN2',
    'The angle of the point with the coordinates y and x.',
    fixed([DOUBLE, DOUBLE], DOUBLE, Math.atan2),
  ),
  ofDouble('SINH', 'The hyperbolic sine.', Math.sinh),
  ofDouble('COSH', 'The hyperbolic cosine.', Math.cosh),
  ofDouble('TANH', 'The hyperbolic tangent.', Math.tanh),
  ofDouble('DEGREES', 'Converts radians to degrees.', (x) => x * (180 / Math.PI)),
  ofDouble('RADIANS', 'Converts degrees to radians.', radians),
  scalar(
    'PI',
    'The number π.',
    fixed([], DOUBLE, () => Math.PI),
  ),
  scalar('RANDOM', 'A random number from 0 up to 1.', fixed([], DOUBLE, Math.random)),
  scalar(
    'GEO_DISTANCE',
    "The great-circle distance between two pairs of latitude and longitude, in 'KM' (default) or 'MILES'.",
    optional(
      1,
      acceptingNull(fixed([DOUBLE, DOUBLE, DOUBLE, DOUBLE, STRING], DOUBLE, geoDistance)),
    ),
  ),
]
