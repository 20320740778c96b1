// Formats numbers and times for display.

const integer = new Intl.NumberFormat('en-GB', { maximumFractionDigits: 0 })
const compact = new Intl.NumberFormat('en-GB', { notation: 'compact', maximumFractionDigits: 1 })

/** 12,345 */
export function formatInteger(value: number): string {
  return integer.format(value)
}

/** 1 row, 1,234 rows */
export function rowsText(count: number): string {
  return `${formatInteger(count)} ${count === 1 ? 'row' : 'rows'}`
}

/** 0.0004, 12, 1.2K, 3.4M: for axes and tiles. */
export function formatCompact(value: number): string {
  return value !== 0 && Math.abs(value) < 10 ? String(Number(value.toPrecision(2))) : compact.format(value)
}

/** 0.4 ms, 12 ms, 1.2 s */
export function formatMs(ms: number): string {
  return ms >= 1000 ? `${round(ms / 1000)} s` : `${round(ms)} ms`
}

/** 512 B, 12.3 KiB, 4.5 MiB */
export function formatBytes(bytes: number): string {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB']
  let value = bytes
  let unit = 0
  while (value >= 1024 && unit < units.length - 1) {
    value /= 1024
    unit++
  }

  return `${unit === 0 ? value : round(value)} ${units[unit]}`
}

/** 45 s, 12 min, 3 h, 5 d */
export function formatDuration(seconds: number): string {
  if (seconds < 60) {
    return `${Math.floor(seconds)} s`
  }

  if (seconds < 3600) {
    return `${Math.floor(seconds / 60)} min`
  }

  return seconds < 86400 ? `${Math.floor(seconds / 3600)} h` : `${Math.floor(seconds / 86400)} d`
}

/** A time in the browser's time zone. */
export function formatTime(iso: string): string {
  return new Date(iso).toLocaleString('en-GB', { dateStyle: 'medium', timeStyle: 'medium' })
}

/** Converts the times in a node's message from UTC to the browser's time zone. */
export function withLocalTimes(message: string): string {
  return message.replace(/\b\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?Z/g, formatTime)
}

function round(value: number): number {
  return value < 10 ? Math.round(value * 10) / 10 : Math.round(value)
}
