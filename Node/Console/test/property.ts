import * as fc from 'fast-check'

/** Checks a property with a fixed seed, so that every run is the same. DISTDB_TEST_SEED chooses another one. A failure prints it. */
export function check<T>(property: fc.Property<T>): void {
  fc.assert(property, { seed: Number(process.env.DISTDB_TEST_SEED ?? 1), numRuns: 1000 })
}
