import { Button } from './button.js'

interface PagerProps {
  /** Which part of the results is shown. */
  status: string | undefined
  isLoading: boolean
  /** Each is absent if there is no such page. */
  onPrevious: (() => void) | undefined
  onNext: (() => void) | undefined
}

export const Pager = ({ status, isLoading, onPrevious, onNext }: PagerProps) => (
  <div class="row spread">
    <p class="hint" role="status">
      {status ?? (isLoading && 'Loading…')}
    </p>
    {(onPrevious || onNext) && (
      <span class="row">
        <Button isDisabled={isLoading || !onPrevious} onClick={onPrevious}>
          Previous
        </Button>
        <Button isDisabled={isLoading || !onNext} onClick={onNext}>
          Next
        </Button>
      </span>
    )}
  </div>
)
