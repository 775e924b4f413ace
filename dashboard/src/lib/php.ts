// Decodes the output of PHP's serialize() into plain data for display. The packages on npm reject
// enums and references, or lose class names and the precision of integers.
import type { Job } from "./types";

/** PHP counts lengths in bytes, so the decoder works on strings with one character per byte. */
const toBytes = (text: string) =>
    Array.from(new TextEncoder().encode(text), (byte) => String.fromCharCode(byte)).join("");
const toText = (bytes: string) =>
    new TextDecoder().decode(Uint8Array.from(bytes, (byte) => byte.charCodeAt(0)));

/** Throws if the input is malformed. */
function unserialize(bytes: string): unknown {
    let position = 0;

    function readUntil(delimiter: string, skip = 0) {
        const start = position;
        const end = bytes.indexOf(delimiter, start + skip);
        if (end < 0 || !(skip >= 0)) throw new SyntaxError(`Expected ${delimiter}`);
        position = end + delimiter.length;
        return bytes.slice(start, end);
    }

    const readString = (open: string, close: string) =>
        toText(readUntil(close, Number(readUntil(open))));

    function readEntries() {
        const entries: [string, unknown][] = [];
        for (let left = Number(readUntil(":{")); left > 0; left--) {
            const key = bytes.startsWith("i:", position) ? readUntil(";").slice(2) : readValue();
            // The name of a private or protected property begins with its scope between NUL bytes.
            entries.push([String(key).replace(/^\0.*\0/, ""), readValue()]);
        }
        readUntil("}");
        return entries;
    }

    function readValue(): unknown {
        const type = bytes[position];
        position += 2;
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

/** Returns the properties of a Laravel job or Messenger message, unless they are encrypted. */
export function phpProperties({ name, payload }: Job): unknown {
    try {
        if (name.startsWith("laravel:")) {
            return unserialize(toBytes(JSON.parse(Object(payload).envelope).data.command));
        }
        // Messenger applies addslashes(), and then Base64 if the result is not valid UTF-8.
        const { body } = payload as { body: string };
        const escaped = body.endsWith("}") ? toBytes(body) : atob(body);
        const bytes = escaped.replace(/\\(.)/g, (_, next) => (next === "0" ? "\0" : next));
        return (unserialize(bytes) as { message: unknown }).message;
    } catch {
        return undefined;
    }
}
