# SPDX-License-Identifier: MIT
#
# Job names without their namespace or module (rule F7).

load helpers

@test "lists and actions take a short name" {
    push 'laravel:App\Jobs\SendInvoice' --id=wanted
    push 'laravel:App\Jobs\ReSendInvoice' --id=other
    run_jobqueue 0 jobs --name=SendInvoice
    refute_stdout_contains other
    run_jobqueue 0 cancel --name=SendInvoice --exact-name
    assert_stdout '0 cancelled'
    run_jobqueue 0 cancel --name=SendInvoice
    assert_stdout '1 cancelled'
    assert_stderr_contains 'note: SendInvoice is App\Jobs\SendInvoice'
    run_jobqueue 0 retry --name=SendInvoice --reason=cancelled
}

@test "an ambiguous name is refused with its candidates" {
    push mail.send
    push sms.send
    for command in jobs cancel 'pause default' 'limit default --rate=1'; do
        assert_usage_error 'use one of mail.send, sms.send' $command --name=send
    done
}

@test "names are found behind a flood, and an action prefers the exact one" {
    push_many 1100 '{"name":"mail.send"}'
    push send
    push shop.pay
    run_jobqueue 0 jobs --name=pay
    run_jobqueue 0 cancel --name=send
    assert_stdout '1 cancelled'
}

@test "a pause by short name holds later jobs of a type that has run before" {
    push mail.send
    run_worker true
    run_jobqueue 0 pause default --name=send
    push mail.send --id=held
    push sms.send
    run_worker true
    assert_job held '"state":"blocked"'
    run_jobqueue 0 resume default --name=send
    run_worker true
    assert_stdout_contains 'Processed: mail.send held'
}

@test "a limit is set and removed by short name" {
    push mail.send
    run_jobqueue 0 limit default --name=send --rate=1
    assert_stdout 'default name mail.send: limit set'
    run_jobqueue 0 limit default --name=send --remove
}

@test "a pause or limit of an unknown short name fails" {
    assert_error 1 'add --exact-name' pause --force default --name=send
    assert_error 1 'add --exact-name' limit --force default --name=send --rate=1
    run_jobqueue 0 pause --force default --name=mail.send
}
