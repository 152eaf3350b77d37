import type { SeededRandom } from '@naru/fakes'

/** A multiple of the entry sizes of all indexes. */
const entryBytes = 24

/**
 * Damaged versions of a file, by name. Undefined stands for a missing file. `other` is another
 * file of the same kind.
 */
export function damagesOf(
  content: Buffer,
  random: SeededRandom,
  other: Buffer = Buffer.from('junk\n'),
): [name: string, content: Buffer | undefined][] {
  const flip = (position: number) =>
    Buffer.from(content.map((byte, i) => (i === position ? byte ^ (1 << random.below(8)) : byte)))
  const anywhere = () => random.below(Math.max(1, content.length))
  const damages = {
    'flipped bit': flip(anywhere()),
    'flipped bit near the end': flip(content.length - 10),
    zeros: Buffer.alloc(content.length),
    truncated: content.subarray(0, anywhere()),
    'last entries lost': content.subarray(0, -entryBytes),
    emptied: Buffer.alloc(0),
    missing: undefined,
    'another file': other,
  }
  return Object.entries(damages).filter(([, damaged]) => damaged?.equals(content) !== true)
}
