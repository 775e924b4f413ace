// The name of a job, queue, host or class. A long one wraps after punctuation, not inside a word.

const AFTER_PUNCTUATION = /(?<=[\\/._:=@])/;

export function Name({ children }: { children: string }) {
    return (
        <span class="identifier">
            {children.split(AFTER_PUNCTUATION).map((part) => [part, <wbr />])}
        </span>
    );
}
