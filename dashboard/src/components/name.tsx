// The name of a job, queue, host or class. A long one wraps after punctuation, not inside a word.

export function Name({ children }: { children: string }) {
    return (
        <span class="identifier">
            {children.split(/(?<=[\\/._:=@])/).map((part) => [part, <wbr />])}
        </span>
    );
}
