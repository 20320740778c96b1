import type { ReactNode, SVGProps } from 'react'

export interface IconProps extends SVGProps<SVGSVGElement> {
  size?: number
}

function icon(children: ReactNode) {
  return function Icon({ size = 18, ...rest }: IconProps) {
    return (
      <svg
        width={size}
        height={size}
        viewBox="0 0 24 24"
        fill="none"
        stroke="currentColor"
        strokeWidth={1.7}
        strokeLinecap="round"
        strokeLinejoin="round"
        aria-hidden="true"
        {...rest}
      >
        {children}
      </svg>
    )
  }
}

export const ClusterIcon = icon(
  <>
    <circle cx="12" cy="5" r="2.5" />
    <circle cx="5" cy="18.5" r="2.5" />
    <circle cx="19" cy="18.5" r="2.5" />
    <path d="M10.8 7.2 6.2 16.3M13.2 7.2l4.6 9.1M7.5 18.5h9" />
  </>,
)
export const ActivityIcon = icon(<path d="M3 12h4l3-7 4 14 3-7h4" />)
export const StatementsIcon = icon(<path d="M4 6h16M4 12h10M4 18h5" />)
export const OutboxIcon = icon(<path d="M4 14v5h16v-5M12 15V4M8 8l4-4 4 4" />)
export const SqlIcon = icon(
  <>
    <path d="m5 8 4 4-4 4M12 17h7" />
  </>,
)
export const DataIcon = icon(
  <>
    <rect x="3.5" y="4.5" width="17" height="15" rx="2" />
    <path d="M3.5 9.5h17M9.5 9.5v10" />
  </>,
)
export const OperationsIcon = icon(<path d="M4 7h9M17 7h3M4 12h3M11 12h9M4 17h7M15 17h5M15 5v4M9 10v4M13 15v4" />)
export const MasterIcon = icon(
  <>
    <path d="M4 17.5 3 8l5 3.5L12 5l4 6.5L21 8l-1 9.5zM4.5 20.5h15" />
  </>,
)
export const HistoryIcon = icon(
  <>
    <path d="M3.5 12a8.5 8.5 0 1 0 2.6-6.1L3.5 8.4M3.5 4v4.4h4.4M12 7.5V12l3 2" />
  </>,
)
export const BackupsIcon = icon(<path d="M3.5 4.5h17v4h-17zM5 8.5v11h14v-11M10 12.5h4" />)
export const SunIcon = icon(
  <>
    <circle cx="12" cy="12" r="4" />
    <path d="M12 3v1.5M12 19.5V21M3 12h1.5M19.5 12H21M5.6 5.6l1.1 1.1M17.3 17.3l1.1 1.1M5.6 18.4l1.1-1.1M17.3 6.7l1.1-1.1" />
  </>,
)
export const MoonIcon = icon(<path d="M20 14.2A8.2 8.2 0 0 1 9.8 4 8.2 8.2 0 1 0 20 14.2z" />)
export const CopyIcon = icon(
  <>
    <rect x="8.5" y="8.5" width="11" height="11" rx="2" />
    <path d="M15.5 8.5v-2a2 2 0 0 0-2-2h-7a2 2 0 0 0-2 2v7a2 2 0 0 0 2 2h2" />
  </>,
)
export const CheckIcon = icon(<path d="m5 12.5 4.5 4.5L19 7.5" />)
export const AlertIcon = icon(
  <>
    <path d="M12 4 2.8 19.5h18.4zM12 10v4.5M12 17v.1" />
  </>,
)
export const InfoIcon = icon(
  <>
    <circle cx="12" cy="12" r="8.5" />
    <path d="M12 11v5M12 8v.1" />
  </>,
)
export const PlusIcon = icon(<path d="M12 5v14M5 12h14" />)
export const MinusIcon = icon(<path d="M5 12h14" />)
export const TrashIcon = icon(<path d="M4.5 6.5h15M9.5 6.5v-2h5v2M6.5 6.5l.8 13h9.4l.8-13M10.3 10.5v5.5M13.7 10.5v5.5" />)
export const UpIcon = icon(<path d="m6 14.5 6-6 6 6" />)
export const DownIcon = icon(<path d="m6 9.5 6 6 6-6" />)
export const DownloadIcon = icon(<path d="M12 4v11M7.5 10.5 12 15l4.5-4.5M4.5 19.5h15" />)
export const UploadIcon = icon(<path d="M12 15V4M7.5 8.5 12 4l4.5 4.5M4.5 19.5h15" />)
export const SignOutIcon = icon(<path d="M10 4.5H6a1.5 1.5 0 0 0-1.5 1.5v12A1.5 1.5 0 0 0 6 19.5h4M9.5 12h10M16 8.5l3.5 3.5-3.5 3.5" />)
export const KeyIcon = icon(
  <>
    <circle cx="8" cy="15.5" r="4" />
    <path d="m11 12.5 8-8M15.5 8l3 3M18 5.5l1.5 1.5" />
  </>,
)
export const SearchIcon = icon(
  <>
    <circle cx="10.5" cy="10.5" r="6" />
    <path d="m15 15 5 5" />
  </>,
)
export const OpenIcon = icon(<path d="M7 17 17 7M9 7h8v8" />)
