services:
    App\Shop: { autowire: true, autoconfigure: true }

framework:
    secret: test
    session: { save_path: '%kernel.project_dir%/var/sessions' }
    messenger:
        failure_transport: failed
        transports:
            async:
                dsn: &dsn 'jobqueue:sqlite:%kernel.project_dir%/../queue.db'
                retry_strategy: { max_retries: 0 }
            failed: *dsn
        routing:
            App\SendInvoice: async
            App\ShipOrder: async

security:
    password_hashers:
        Symfony\Component\Security\Core\User\InMemoryUser: plaintext
    role_hierarchy: { ROLE_ADMIN: ROLE_SUPPORT }
    providers:
        users:
            memory:
                users:
                    customer: { password: customer, roles: ROLE_USER }
                    support: { password: support, roles: ROLE_SUPPORT }
                    admin: { password: admin, roles: ROLE_ADMIN }
    firewalls:
        main:
            lazy: true
            form_login: { login_path: login, check_path: login }

jobqueue:
    dashboard: { view_role: ROLE_SUPPORT, change_role: ROLE_ADMIN }
