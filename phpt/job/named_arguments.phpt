--TEST--
Arguments::of() copies simple values, and nothing that a class hides
--EXTENSIONS--
jobqueue
--FILE--
<?php
use JobQueue\{Internal\Arguments, Secret};

enum Plan: string { case Pro = 'pro'; }
enum Size { case Large; }
class Id { function __construct(private mixed $value) {} function __toString() { return "$this->value"; } }
class Token extends Id { function __construct(#[SensitiveParameter] $value) { parent::__construct($value); } }
class Broken { function __toString() { throw new LogicException(); } }
class Proxy { private string $name; function __toString() { exit('loaded'); } }
class Base { private int $tenant = 3; }
class Invoice extends Base { protected int $customer = 42; private ?int $coupon = null; public int $unset; }
class Sleeps { private $a = 1, $b = 2; function __sleep() { return ['a']; } }
class Serializes { public $pin = 1234; function __serialize() { return ['pin' => 'masked']; } }
class SignIn
{
    public string $url;
    function __construct(public int $user, #[SensitiveParameter] public string $password) { $this->url = "/$password"; }
}
class SignInAgain extends SignIn { function __construct($password) { parent::__construct(1, $password); } }

function show(object|array $source): void { echo json_encode(Arguments::of($source)), "\n"; }

show([Plan::Pro, Size::Large, new DateTime('2030-01-02 03:04:05 -03:30'), new Id(new Id(7)), [1.5, true, Plan::Pro]]);
show([NAN, "\xff", [[1]], ['a' => ['b' => 1]], STDIN, new Broken(), new Proxy(), new Id(new Token('t')), "\xff" => 1]);
show(['data' => ['customer' => 42, 7 => Plan::Pro, "\xff" => 1], 'top' => 1]);
show([new Secret('jq1.00000000.' . str_repeat('A', 40))]);
array_map(show(...), [new Invoice(), new Sleeps(), new Serializes(), new SignIn(1, 'p'), new SignInAgain('p')]);

$cycle = new ArrayObject([new Invoice()]);
$cycle[] = $cycle;
var_dump(Arguments::containsSensitive($cycle));
$cycle[] = [new Id(new Token('t'))];
var_dump(Arguments::containsSensitive($cycle));
$cycle->exchangeArray([]); // Valgrind would report the cycle as a leak.
?>
--EXPECT--
["pro","Large",{"date":"2030-01-02 06:34:05.000000","timezone_type":3,"timezone":"UTC"},"7",[1.5,true,"pro"]]
[]
{"data":{"customer":42,"7":"pro"},"top":1}
[]
{"tenant":3,"customer":42,"coupon":null}
{"a":1}
{"pin":"masked"}
{"user":1}
{"user":1}
bool(false)
bool(true)
