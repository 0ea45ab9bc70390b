// Exact arithmetic on numbers as text.

/** A double keeps all numbers with this many digits apart. */
export const SAFE_DIGITS = 15;
const LENGTH_MAX = 1000;
const DECIMAL = /^([-+]?)(?=\.?\d)(\d*)(?:\.(\d*))?(?:e([-+]?\d{1,3}))?$/i;
const INFINITE = /^-?(Infinity|9e999)$/;
const SMALL_SUM_MAX = 2 ** 52;

/** @typedef {{ units: bigint, scale: number }} Decimal the value is `units / 10 ** scale` */

/** @param {string} text */
export const isDecimal = (text) => text.length <= LENGTH_MAX && DECIMAL.test(text) && !INFINITE.test(text);

/**
 * Returns the nearest double, or NaN.
 * @param {string} text
 */
export const toDouble = (text) => (isDecimal(text) || INFINITE.test(text) ? Number(text) : NaN);

/**
 * Orders two numbers that have the same nearest double.
 * @param {string} first
 * @param {string} second
 */
export function compareClose(first, second) {
  if (first === second || !isDecimal(first) || !isDecimal(second)) return 0;
  const { units, scale } = parse(second);
  return Math.sign(Number(plus(parse(first), { units: -units, scale }).units));
}

export class ExactSum {
  /** The sums of short numbers, by their scale. Doubles are much faster than big integers. */
  #small = new Float64Array(SAFE_DIGITS + 1);
  #large;
  #scale = 0;
  skipped = 0;

  /** @param {number} scale the least number of decimals in the result */
  constructor(scale = 0) {
    this.#large = { units: 0n, scale };
  }

  /**
   * @param {number} units with at most `SAFE_DIGITS` digits
   * @param {number} scale
   */
  addShort(units, scale) {
    this.#small[scale] += units;
    if (scale > this.#scale) this.#scale = scale;
    if (Math.abs(this.#small[scale]) > SMALL_SUM_MAX) this.#carry(scale);
  }

  /** @param {string} text */
  add(text) {
    if (isDecimal(text)) this.#large = plus(this.#large, parse(text));
    else this.skipped++;
  }

  text() {
    for (let scale = 0; scale <= this.#scale; scale++) this.#carry(scale);
    const { units, scale } = this.#large;
    const sign = units < 0n ? '-' : '';
    const digits = String(units).slice(sign.length).padStart(scale + 1, '0');
    return scale ? `${sign}${digits.slice(0, -scale)}.${digits.slice(-scale)}` : sign + digits;
  }

  /** @param {number} scale */
  #carry(scale) {
    this.#large = plus(this.#large, { units: BigInt(this.#small[scale]), scale });
    this.#small[scale] = 0;
  }
}

/** @type {(text: string) => Decimal} */
function parse(text) {
  const [, sign, whole, fraction = '', exponent = '0'] = DECIMAL.exec(text) ?? [];
  return { units: BigInt(sign + whole + fraction), scale: fraction.length - Number(exponent) };
}

/** @type {(first: Decimal, second: Decimal) => Decimal} */
function plus(first, second) {
  if (first.scale < second.scale) return plus(second, first);
  return { units: first.units + second.units * 10n ** BigInt(first.scale - second.scale), scale: first.scale };
}
