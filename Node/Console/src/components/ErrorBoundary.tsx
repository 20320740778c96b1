import { Button } from '@mantine/core'
import { Component, type ReactNode } from 'react'
import { ErrorAlert } from './ErrorAlert'

/** Limits an exception during rendering to one part of the console. */
export class ErrorBoundary extends Component<{ children: ReactNode }, { error: unknown }> {
  override state = { error: null as unknown }

  static getDerivedStateFromError(error: unknown) {
    return { error }
  }

  override render() {
    return this.state.error === null ? (
      this.props.children
    ) : (
      <ErrorAlert
        error={this.state.error}
        action={
          <Button variant="default" onClick={() => window.location.reload()}>
            Reload
          </Button>
        }
      />
    )
  }
}
