// Decodes the output of PHP's serialize(), so that a job's page can show the properties of a
// Laravel job or Messenger message. The packages on npm reject enums and references, or lose class
// names and the precision of integers.
//
// Each value begins with a letter for its type. Lengths and counts precede the content:
//
//     N;  b:1;  i:42;  d:1.5;             null, boolean, integer, float
//     s:3:"Ada";  E:8:"Suit:Ace";         string, enum case
//     a:1:{i:0;s:3:"Ada";}                array of keys and values
//     O:4:"User":1:{s:2:"id";i:7;}        object with its properties
//     C:4:"User":3:{abc}                  object that serializes itself
//     r:2;  R:2;                          reference to an earlier value
import type { Job } from "./types";

/** PHP counts lengths in bytes, so the decoder works on strings with one character per byte. */
const toBytes = (text: string) =>
    Array.from(new TextEncoder().encode(text), (byte) => String.fromCharCode(byte)).join("");
const toText = (bytes: string) =>
    new TextDecoder().decode(Uint8Array.from(bytes, (byte) => byte.charCodeAt(0)));

/** Throws if the input is malformed. */
function unserialize(bytes: string): unknown {
    let position = 0;

    /** Reads past the next delimiter, which is not looked for in the first `skip` bytes. */
    function readUntil(delimiter: string, skip = 0) {
        const start = position;
        const end = bytes.indexOf(delimiter, start + skip);
        if (end < 0 || skip < 0 || Number.isNaN(skip))
            throw new SyntaxError(`Expected ${delimiter}`);
        position = end + delimiter.length;
        return bytes.slice(start, end);
    }

    /** Reads a length, `open`, that many bytes and `close`. */
    function readString(open: string, close: string) {
        const length = Number(readUntil(open));
        return toText(readUntil(close, length));
    }

    function readEntries() {
        const entries: [string, unknown][] = [];
        for (let left = Number(readUntil(":{")); left > 0; left--) {
            const key = bytes.startsWith("i:", position)
                ? readUntil(";").slice("i:".length)
                : readValue();
            // The name of a private or protected property begins with its scope between NUL bytes.
            entries.push([String(key).replace(/^\0.*\0/, ""), readValue()]);
        }
        readUntil("}");
        return entries;
    }

    function readValue(): unknown {
        const type = bytes[position];
        position += 2; // The letter, and the ":" or ";" after it.
        switch (type) {
            case "N":
                return null;
            case "b":
                return readUntil(";") === "1";
            case "i":
            case "d": {
                const digits = readUntil(";");
                return Math.abs(Number(digits)) <= Number.MAX_SAFE_INTEGER
                    ? Number(digits)
                    : digits;
            }
            case "s":
                return readString(':"', '";');
            case "E":
                return readString(':"', '";').replace(":", "::");
            case "a": {
                const entries = readEntries();
                const isList = entries.every(([key], index) => key === String(index));
                return isList ? entries.map(([, value]) => value) : Object.fromEntries(entries);
            }
            case "O": {
                const name = readString(':"', '":');
                const fields = Object.fromEntries(readEntries());
                // Laravel stores a reference in place of an Eloquent model.
                return name === "Illuminate\\Contracts\\Database\\ModelIdentifier"
                    ? `${fields.class}:${fields.id}`
                    : { "@class": name, ...fields };
            }
            case "C":
                return { "@class": readString(':"', '":'), data: readString(":{", "}") };
            case "r":
            case "R":
                readUntil(";");
                return "(a reference to a value above)";
            default:
                throw new SyntaxError(`Unknown type ${type}`);
        }
    }

    return readValue();
}

function decodeLaravelJob({ envelope }: { envelope: string }): unknown {
    return unserialize(toBytes(JSON.parse(envelope).data.command));
}

function decodeMessengerMessage({ body }: { body: string }): unknown {
    // Messenger applies addslashes(), and then Base64 if the result is not valid UTF-8.
    const escaped = body.endsWith("}") ? toBytes(body) : atob(body);
    const bytes = escaped.replace(/\\(.)/g, (_, next) => (next === "0" ? "\0" : next));
    return (unserialize(bytes) as { message: unknown }).message;
}

/**
 * Returns the properties of a Laravel job or Messenger message. Returns undefined if they are
 * encrypted, and for any other kind of job.
 */
export function phpProperties({ name, payload }: Job): unknown {
    try {
        if (name.startsWith("laravel:")) return decodeLaravelJob(payload as { envelope: string });
        return decodeMessengerMessage(payload as { body: string });
    } catch {
        return undefined;
    }
}
